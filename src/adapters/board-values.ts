import { inspect, types } from "node:util";

// Bull Board sends and edits values as JSON. Other values appear as an object with one tag, such as `{ "$bigint": "5" }`, and are restored when a job is
// added, so that its "Duplicate" button does not change their type.

const RESTORERS = new Map<string, (content: never) => unknown>([
  ["$bigint", (text: string) => BigInt(text)],
  ["$number", (text: string) => Number(text)],
  ["$date", (text: string) => new Date(text)],
  ["$bytes", (text: string) => new Uint8Array(Buffer.from(text, "base64"))],
  ["$map", (entries: [unknown, unknown][]) => new Map(entries)],
  ["$set", (items: unknown[]) => new Set(items)],
]);

function tag(this: Record<string, unknown>, key: string, converted: unknown): unknown {
  // `converted` has been through `toJSON`, which dates and buffers have.
  const value = this[key];
  if (typeof value === "bigint") return { $bigint: String(value) };
  if (typeof value === "number" && !Number.isFinite(value)) return { $number: String(value) };
  if (typeof value !== "object") return converted;
  if (types.isDate(value)) return { $date: converted };
  if (types.isUint8Array(value)) return { $bytes: Buffer.from(value).toString("base64") };
  if (types.isMap(value)) return { $map: [...value] };
  return types.isSet(value) ? { $set: [...value] } : converted;
}

function restore(_key: string, value: unknown): unknown {
  const [first, second] = typeof value === "object" && value !== null ? Object.entries(value) : [];
  const restorer = first !== undefined && second === undefined ? RESTORERS.get(first[0]) : undefined;
  return restorer === undefined ? value : restorer(first?.[1] as never);
}

/** Never throws, because one job must not break the page of its queue. */
export function toBoardValue(value: unknown): unknown {
  try {
    return JSON.parse(JSON.stringify(value, tag) ?? "null");
  } catch {
    // A codec can return anything, even a cycle.
    return inspect(value);
  }
}

export function fromBoardValue(json: unknown): unknown {
  return json === undefined ? undefined : JSON.parse(JSON.stringify(json), restore);
}
