// Imitates other operating systems until the end of a test.
import { syncBuiltinESMExports } from "node:module";
import type { TestContext } from "node:test";

export function pretendPlatform(t: TestContext, value: NodeJS.Platform): void {
  const { platform } = process;
  Object.defineProperty(process, "platform", { value });
  t.after(() => Object.defineProperty(process, "platform", { value: platform }));
}

/** Replaces a function of one of Node's modules, for its named imports too. Disk threads do not see the replacement. */
export function replaceBuiltin<T extends object>(t: TestContext, module: T, name: keyof T, value: unknown): void {
  const set = (to: unknown): void => {
    Reflect.set(module, name, to);
    syncBuiltinESMExports();
  };
  const original = module[name];
  set(value);
  t.after(() => set(original));
}
