/**
 * Ids, keys and secrets: how peers, networks, groups and streams are named, and how a peer authenticates.
 *
 * Every id has 32 bytes and is written as 64 hex digits. A peer's id is its Ed25519 public key, so it does not depend
 * on the peer's address. The id of a network, group or stream is a hash of its name, so no registry is needed. Objects
 * that hold a secret or a private key never print it.
 */

export { isGarbled, NOT_UTF8 } from "./garbled-text.ts";
export { hash, hashBytes, ID_BYTES, idOfName, type PeerId, UniqueId } from "./ids.ts";
export { countPemBlocks, isKeyInBase64, isPem, parseKeyJson, pemBlocks, problemWithKeyText } from "./key-text.ts";
export { Identity, SIGNATURE_BYTES, verifySignature } from "./keys.ts";
export { PROOF_BYTES, plainSecret, problemWithSecret, Secret, secretsOf } from "./secret.ts";
export { HeldProofs, SecretProofs } from "./secret-proofs.ts";
export { problemWithStandIns } from "./stand-ins.ts";
export { problemWithTokenText } from "./token-text.ts";
