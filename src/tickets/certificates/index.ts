/**
 * X.509 certificates as tickets (RFC 5280). A certificate's key differs from the peer's key, so it signs the peer's id.
 *
 * In addition to the public functions, this file exports the decoders for the fuzzer and for `tdx`.
 */
export { isSignedBy, type ParsedCertificate, readCertificate, readPemCertificates } from "./certificate.ts";
export { contentOf, itemsOf, objectIdOf, readValue, TAG } from "./der.ts";
export { extensionOf, readFields, readTime } from "./fields.ts";
export { certificateTicket } from "./ticket.ts";
export { decodeProof, encodeProof } from "./ticket-codec.ts";
export { certificateValidator } from "./validator.ts";
