import { deepEqual, equal } from "node:assert/strict";
import { test } from "node:test";
import { targetOf } from "./punch.ts";

test("a node dials a public or private address that its relay names", () => {
  deepEqual(targetOf("203.0.113.7:1024".padEnd(64), 4), { host: "203.0.113.7", port: 1_024 });
  deepEqual(targetOf("10.1.2.3:65535", 4), { host: "10.1.2.3", port: 65_535 });
  deepEqual(targetOf("[2001:db8::7]:40000", 6), { host: "2001:db8::7", port: 40_000 });
});

test("a relay cannot name a host name, a low port, another family, or a special address", () => {
  const hosts = {
    4: [
      "example.com",
      "127.0.0.1",
      "127.8.8.8",
      "0.0.0.0",
      "169.254.7.7",
      "224.0.0.251",
      "255.255.255.255",
      "[2001:db8::7]",
    ],
    6: ["[::1]", "[0:0:0:0:0:0:0:1]", "[::]", "[fe80::1]", "[FEBF::1]", "[ff02::fb]", "[::ffff:127.0.0.1]", "10.1.2.3"],
  };
  for (const family of [4, 6] as const)
    for (const host of hosts[family]) equal(targetOf(`${host}:40000`, family), undefined, host);
  for (const text of ["203.0.113.7:1023", "203.0.113.7", "203.0.113.7:70000", "0x7f.1:40000", ""])
    equal(targetOf(text, 4), undefined, text);
});
