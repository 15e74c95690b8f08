import type { MemberContext } from "../context/member-context.ts";

/** The shares of `idempotency.maxBytes` at which the problem begins and ends. */
const SHARE = { begin: 0.75, end: 0.7 } as const;

/** Reports idempotency keys that approach their limit. */
export function reportKeys({ name, problems, runtime }: MemberContext, bytes: number): void {
  const share = bytes / (runtime.emits?.idempotency?.bytesMax ?? Number.POSITIVE_INFINITY);
  if (share < SHARE.end) problems.end("keys-full", "");
  if (share < SHARE.begin) return;
  const text = `the idempotency keys of group \`${name}\` take ${Math.floor(100 * share)}% of \`idempotency.maxBytes\``;
  const fix = "raise it, lower `keepMs`, or return smaller results";
  problems.begin("keys-full", "", `${text}, and calls with a new key fail from 100%: ${fix}`);
}
