/**
 * Ids, keys and secrets: how peers, networks, groups and streams are named, and how a peer authenticates.
 *
 * Every id has 32 bytes and is written as 64 hex digits. A peer's id is its Ed25519 public key, so it does not depend
 * on the peer's address. The id of a network, group or stream is a hash of its name, so no registry is needed. Objects
 * that hold a secret or a private key never print it.
 */
export { hash, hashBytes, ID_BYTES, idOfName, type PeerId, UniqueId } from "./ids.ts";
export { Identity, SIGNATURE_BYTES, verifySignature } from "./keys.ts";
export { parseKeyJson, problemWithTokenText, savedText, savedToken, unquotedText } from "./normalize-text.ts";
export { countPemBlocks, isPem, pemBlocks, problemWithKeyText } from "./pem.ts";
export { decodeUtf16, PROOF_BYTES, plainSecret, problemWithSecret, Secret, secretsOf } from "./secret.ts";
export { HeldProofs, SecretProofs } from "./secret-proofs.ts";
