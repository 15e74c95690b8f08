/**
 * The modules that the transport benchmarks need to measure bare links. The package does not export them, so `scripts/bench.mjs` compiles this
 * file.
 */
export { realEnv, silentLogger } from "../../src/env/index.ts";
export { Identity, UniqueId } from "../../src/identity/index.ts";
export { createEndpoint, tlsTransport } from "../../src/transport/index.ts";
export { makeCredentials } from "../../src/transport/tls/certificate.ts";
