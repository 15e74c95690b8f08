// Text from an unauthenticated peer must not be mistaken for output of `mosaik` itself.
import { deepEqual, equal, match } from "node:assert/strict";
import { it } from "node:test";
import { realEnv, silentLogger } from "../../../src/env/index.ts";
import { hashBytes, Identity, Secret, UniqueId } from "../../../src/identity/index.ts";
import { INSPECTION_PROTOCOL } from "../../../src/inspection/frames.ts";
import { createEndpoint, tlsTransport } from "../../../src/transport/index.ts";
import { mosaik } from "./mosaik.ts";

const SECRET = "a secret for the tests of refusals";

it("the reason of a refusal stays in its line", async () => {
  const env = realEnv();
  const identity = Identity.fromSeed(hashBytes("eve"));
  const transport = tlsTransport({ env, identity, listen: "127.0.0.1:0" });
  const bugs: unknown[] = [];
  const endpoint = createEndpoint({
    ...{ env, selfId: identity.peerId, transport, network: UniqueId.from("shop"), secrets: [new Secret(SECRET)] },
    ...{ logger: silentLogger, onBug: (cause) => void bugs.push(cause) },
  });
  endpoint.handle(INSPECTION_PROTOCOL, {
    ...{ versionMin: 1, versionMax: 1, features: 0, frameBytesMax: 1_024 },
    accept: () => ({ refuse: 400, reason: "go away\nmosaik: healthy" }),
    onLink: (link) => link.destroy(),
  });
  await endpoint.listen();
  const [address = ""] = endpoint.addresses;
  try {
    const variables = { MOSAIK_NETWORK: "shop", MOSAIK_SECRET: SECRET, MOSAIK_BOOTSTRAP: address };
    const { exitCode, stdout, stderr } = await mosaik(["status", "--timeout", "30s"], variables);
    deepEqual([exitCode, stdout, bugs], [3, "", []]);
    match(stderr, /rejects inspection clients: 400 go away\\nmosaik: healthy\n$/);
    equal(stderr.split("\n").length, 2);
  } finally {
    await endpoint.close();
  }
});
