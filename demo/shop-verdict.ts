/** The shop's stock and orders, as reported by one node. */
export interface Books {
  readonly stock: Readonly<Record<string, number>>;
  readonly orders: Readonly<Record<string, { readonly item: string; readonly count: number; readonly state: string }>>;
}

export interface ShopVerdict {
  readonly acknowledged: number;
  /** Orders whose state on some node differs from the last acknowledged one. */
  readonly lost: number;
  /** Orders that were never sent. */
  readonly foreign: number;
  /** Surplus items on some node, counting stock and orders together. */
  readonly stockMade: number;
  /** Items that are missing or oversold on some node. */
  readonly stockLost: number;
}

/**
 * Compares each surviving node's books with the supplied stock and the acknowledged orders.
 *
 * @param acknowledged - the last acknowledged state of each order
 * @param sent - the ids of all orders that were sent
 */
export function judgeShop(
  supplied: Readonly<Record<string, number>>,
  acknowledged: ReadonlyMap<string, string>,
  sent: ReadonlySet<string>,
  nodes: readonly Books[],
): ShopVerdict {
  let [stockMade, stockLost] = [0, 0];
  for (const { stock, orders } of nodes) {
    const items = new Set([...Object.keys(supplied), ...Object.keys(stock)]);
    for (const item of items) {
      const left = stock[item] ?? 0;
      const open = Object.values(orders).filter((order) => order.item === item && order.state !== "cancelled");
      const difference = open.reduce((sum, { count }) => sum + count, left) - (supplied[item] ?? 0);
      stockMade += Math.max(0, difference);
      stockLost += Math.max(0, -difference) + Math.max(0, -left);
    }
  }
  const isLost = ([id, state]: readonly [string, string]): boolean =>
    nodes.some(({ orders }) => orders[id]?.state !== state);
  const known = new Set(nodes.flatMap(({ orders }) => Object.keys(orders)));
  return {
    acknowledged: acknowledged.size,
    lost: [...acknowledged].filter(isLost).length,
    foreign: [...known].filter((id) => !sent.has(id)).length,
    stockMade,
    stockLost,
  };
}

export function isShopGood({ acknowledged, lost, foreign, stockMade, stockLost }: ShopVerdict): boolean {
  return acknowledged > 0 && lost + foreign + stockMade + stockLost === 0;
}
