import type { JWTPayload } from "jose";
import type { Certificate } from "../../support/access/authority.ts";
import { LoopbackServer, type Reply, type SeenRequest } from "./loopback-server.ts";
import { SigningKeys } from "./signing-keys.ts";

/** An issuer that publishes its keys by OpenID Connect Discovery. `/ticket/<peer-id>` gives a token to anybody. */
export class OpenIdServer extends LoopbackServer {
  readonly keys = new SigningKeys("ES256");

  /** @param certificate - makes it speak https */
  static start(certificate?: Certificate): Promise<OpenIdServer> {
    return new OpenIdServer(certificate).listen();
  }

  /** A token for a peer that lasts an hour, unless `claims` say otherwise. */
  token(peer: string, claims: JWTPayload = {}): Promise<string> {
    return this.keys.sign({ iss: this.origin, sub: peer, exp: Math.ceil(Date.now() / 1_000) + 3_600, ...claims });
  }

  protected override async reply({ path }: SeenRequest): Promise<Reply> {
    if (path === "/.well-known/openid-configuration")
      return { body: { issuer: this.origin, jwks_uri: `${this.origin}/keys` } };
    if (path === "/keys") return { body: this.keys.jwks };
    if (path.startsWith("/ticket/")) return { body: await this.token(path.slice("/ticket/".length)) };
    return { status: 404 };
  }
}
