/**
 * JSON Web Tokens as tickets (RFC 7515, 7517, 7519), with static keys or keys published by an OpenID issuer.
 *
 * In addition to the public functions, this file exports what the tests and randomized simulations need.
 */
export { audienceOf, JWT_CLASS } from "./claims.ts";
export { issueJwt, jwtTicket } from "./issue.ts";
export type { JwtKey } from "./keys.ts";
export type { GetJson } from "./openid.ts";
export { decodeJwt } from "./token.ts";
export { jwtValidator, jwtValidatorWith } from "./validator.ts";
