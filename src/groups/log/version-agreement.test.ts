import { deepEqual, equal, ok } from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "../../../test/support/property.ts";
import { LIMITS } from "../../env/index.ts";
import { ByteReader, ByteWriter } from "../../wire/index.ts";
import {
  type AgreementInput,
  canApply,
  decideVersion,
  readSupport,
  type Support,
  writeSupport,
} from "./version-agreement.ts";

const support = (version: number, commands: readonly string[], format = 1): Support => ({ format, version, commands });

const wishes = (...commands: readonly string[]): AgreementInput => ({
  commands: new Set(commands),
  isSettled: () => true,
});
const fresh = (...commands: readonly string[]): AgreementInput => ({ ...wishes(...commands), isSettled: () => false });

describe("what a group agrees on", () => {
  const rows: readonly [string, Support | undefined, readonly Support[], AgreementInput, Support | undefined][] = [
    [
      "a new group is where its founders are",
      undefined,
      [support(2, ["add"]), support(3, ["add"])],
      fresh(),
      support(2, []),
    ],
    [
      "with what they want",
      undefined,
      [support(2, ["add", "b"]), support(3, ["add", "b"])],
      fresh("b"),
      support(2, ["b"]),
    ],
    ["nobody is known", undefined, [], wishes("add"), undefined],
    ["nothing new", support(1, ["add"]), [support(1, ["add"]), support(2, ["add", "mul"])], wishes("mul"), undefined],
    [
      "a command that nobody sends",
      support(1, ["a"]),
      [support(1, ["a", "b"]), support(1, ["a", "b"])],
      wishes(),
      undefined,
    ],
    [
      "a command that is sent, and that all have",
      support(1, ["a"]),
      [support(1, ["a", "b"]), support(1, ["a", "b", "c"])],
      fresh("b", "c"),
      support(1, ["a", "b"]),
    ],
    ["a version that may be taken back", support(1, ["a"]), [support(2, ["a"]), support(3, ["a"])], fresh(), undefined],
    [
      "one that is settled",
      support(1, ["a"]),
      [support(2, ["a", "b"]), support(3, ["a", "b"])],
      wishes(),
      support(2, ["a"]),
    ],
    [
      "one went back",
      support(2, ["add", "mul"]),
      [support(1, ["add"]), support(2, ["add", "mul"])],
      wishes("mul"),
      undefined,
    ],
    ["one lost a command", support(1, ["a", "b"]), [support(1, ["a"]), support(1, ["a", "b"])], wishes("b"), undefined],
    [
      "a new version dropped one",
      support(1, ["a", "old"]),
      [support(2, ["a"]), support(2, ["a"])],
      wishes(),
      support(2, ["a"]),
    ],
    [
      "a format that is settled",
      support(1, ["a"]),
      [support(1, ["a"], 2), support(1, ["a"], 3)],
      wishes(),
      support(1, ["a"], 2),
    ],
    [
      "a format that may be taken back",
      support(1, ["a"]),
      [support(1, ["a"], 2), support(1, ["a"], 3)],
      fresh(),
      undefined,
    ],
  ];
  for (const [name, agreed, members, wanted, expected] of rows) {
    it(name, () => deepEqual(decideVersion(agreed, members, wanted), expected));
  }

  it("format and version settle independently", () => {
    const members = [support(2, ["a"], 2)];
    const only = (what: "format" | "version"): AgreementInput => ({
      ...wishes(),
      isSettled: (asked) => asked === what,
    });
    deepEqual(decideVersion(support(1, ["a"]), members, only("format")), support(1, ["a"], 2));
    deepEqual(decideVersion(support(1, ["a"]), members, only("version")), support(2, ["a"]));
  });

  it("never goes back, whichever members join or leave", () => {
    const member = fc
      .tuple(fc.integer({ min: 1, max: 3 }), fc.integer({ min: 1, max: 3 }), fc.subarray(["a", "b", "c"]))
      .map(([format, version, commands]) => support(version, commands, format));
    const step = fc.tuple(fc.array(member, { minLength: 1, maxLength: 4 }), fc.subarray(["a", "b", "c"]), fc.boolean());
    fc.assert(
      fc.property(fc.array(step, { minLength: 1 }), (steps) => {
        let agreed: Support | undefined;
        for (const [members, wanted, isSettled] of steps) {
          const view = isSettled ? wishes(...wanted) : fresh(...wanted);
          const next = decideVersion(agreed, members, view);
          if (next === undefined) continue;
          if (agreed !== undefined) {
            ok(next.version >= agreed.version && next.format >= agreed.format);
            ok(isSettled || (next.version === agreed.version && next.format === agreed.format));
            if (next.version === agreed.version) ok(agreed.commands.every((name) => next.commands.includes(name)));
          }
          const before = agreed;
          const isOld = (name: string): boolean => before?.commands.includes(name) === true;
          const areFit = members.every((one) =>
            next.commands.every((name) => isOld(name) || one.commands.includes(name)),
          );
          ok(areFit, "nobody gets a new command that it lacks");
          agreed = next;
          equal(decideVersion(agreed, members, view), undefined, "settled");
        }
      }),
    );
  });

  it("names no more commands than an entry holds", () => {
    const names = (prefix: string) =>
      Array.from({ length: LIMITS.machineHandlersMax }, (_, i) => `${prefix}${String(i).padStart(3, "0")}`);
    equal(decideVersion(support(1, names("a")), [support(1, names("b"))], wishes("b000")), undefined);
  });

  it("is satisfied by any member that can apply all of it", () => {
    const agreed = support(2, ["a", "b"], 2);
    deepEqual(
      [
        support(2, ["a", "b"], 2),
        support(2, ["a", "b", "c"], 3),
        support(3, ["a"], 2),
        support(2, ["a"], 2),
        support(1, ["a", "b"], 2),
        support(2, ["a", "b"], 1),
      ].map((member) => canApply(member, agreed)),
      [true, true, true, false, false, false],
    );
  });
});

describe("signatures", () => {
  const signed = (version: number, signature: string): Support => ({ ...support(version, ["add"]), signature });

  it("a version is agreed with the signature of the members that have it", () => {
    deepEqual(decideVersion(undefined, [signed(2, "b"), signed(1, "a")], wishes("add")), signed(1, "a"));
    deepEqual(decideVersion(signed(1, "a"), [signed(3, "c"), signed(2, "b")], wishes()), signed(2, "b"));
    deepEqual(decideVersion(signed(1, "a"), [support(2, ["add"])], wishes()), support(2, ["add"]));
  });

  it("the agreed signature of a version never changes, and members that disagree do not raise the version", () => {
    equal(decideVersion(signed(1, "a"), [signed(1, "b")], wishes()), undefined);
    equal(decideVersion(signed(1, "a"), [signed(2, "b"), support(2, ["add"])], wishes()), undefined);
  });

  it("a member needs the agreed signature, unless it has a later version", () => {
    const members = [signed(1, "a"), signed(1, "b"), support(1, ["add"]), signed(2, "b")];
    deepEqual(
      members.map((member) => canApply(member, signed(1, "a"))),
      [true, false, false, true],
    );
  });

  it("a class's list is encoded as names with a prefix", () => {
    const listed: Support = { ...support(2, ["\0outbox a", "add"]), isListed: true };
    const writer = new ByteWriter();
    writeSupport(writer, listed);
    const text = "\x01\x02\x03\x02\0=\x05\0=add\x09\0outbox a";
    equal(Buffer.from(writer.finish()).toString(), text);
    deepEqual(readSupport(new ByteReader(Buffer.from(text))), listed);
    // A stored agreement may also have the `addedCommands` of 0.12.0, without the prefix.
    const mixed = readSupport(new ByteReader(Buffer.from("\x01\x02\x04\x02\0=\x05\0=add\x03abs\x03add")));
    deepEqual(mixed, { ...support(2, ["abs", "add"]), isListed: true });
  });

  it("a signature is encoded as a command name, which 0.1.0 and 0.2.0 can read", () => {
    for (const [value, text] of [
      [support(2, ["add"]), "\x01\x02\x01\x03add"],
      [signed(2, "10"), "\x01\x02\x02\x0d\0signature 10\x03add"],
    ] as const) {
      const writer = new ByteWriter();
      writeSupport(writer, value);
      equal(Buffer.from(writer.finish()).toString(), text);
      deepEqual(readSupport(new ByteReader(Buffer.from(text))), value);
    }
  });
});
