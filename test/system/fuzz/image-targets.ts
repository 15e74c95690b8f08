import { readElf } from "../../../src/tdx/image/elf.ts";
import { tinyElf } from "../../features/tdx/tiny-elf.ts";
import { type FuzzTarget, text } from "./target.ts";

export const imageTargets: readonly FuzzTarget[] = [
  {
    name: "elf",
    make: (chance) =>
      tinyElf({
        needed: chance.list(5, () => text(chance, 12)),
        ...(chance.isOneIn(2) && { interpreter: "/lib/ld.so", runPath: text(chance, 20) }),
      }),
    decode: (bytes) => readElf(Buffer.from(bytes)),
  },
];
