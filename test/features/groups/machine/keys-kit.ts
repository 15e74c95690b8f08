import type { EmitsOptions } from "../../../../src/groups/index.ts";
import { defineMachine, emit, type Group, Rejection } from "../../../../src/index.ts";
import type { Nodes } from "../../../support/groups/nodes.ts";
import { Mails, serviceOf } from "../outbox-kit.ts";

export const HOUR_MS = 3_600_000;

export interface TillOptions extends EmitsOptions {
  readonly version?: number;
  /** Changes only what `pay` returns. */
  readonly currency?: string;
}

export function till({ currency = "EUR", ...options }: TillOptions = {}) {
  return defineMachine("shop", {
    idempotency: { keepMs: HOUR_MS },
    ...options,
    state: () => ({ payments: [] as { cents: number }[], isOpen: true }),
    commands: {
      pay(state, payment: { cents: number; note?: string }) {
        if (!state.isOpen) throw new Rejection("closed", { paid: state.payments.length });
        return { number: state.payments.push(payment), currency };
      },
      open: (state) => void (state.isOpen = true),
      close: (state) => void (state.isOpen = false),
      list: (state) => state.payments,
      mail: (_, to: string, context) => emit(context, Mails, to),
      print(state, length: number) {
        state.payments.push({ cents: 0 });
        return "x".repeat(length);
      },
      audit(state) {
        if (!state.isOpen) throw new Error("a bug");
        return "fine";
      },
    },
    queries: { count: (state) => state.payments.length },
  });
}
export type Till = Group<ReturnType<typeof till>>;

/** Nodes that keep their disks from one build to the next. */
export function tillsOf(nodes: Nodes, expect: number) {
  const service = serviceOf(nodes, expect);
  const typed = (group: Promise<unknown>) => group as Promise<Till>;
  return {
    start: (name: string, options?: TillOptions) => typed(service.start(name, till(options))),
    deploy: (name: string, options?: TillOptions) => typed(service.deploy(name, till(options))),
  };
}

export async function pay(group: Pick<Till, "execute">, idempotencyKey: string, cents = 5): Promise<number> {
  return (await group.execute({ pay: { cents } }, { idempotencyKey })).result.number;
}

export async function countOf(group: Pick<Till, "query">): Promise<number> {
  return (await group.query("count")).result;
}
