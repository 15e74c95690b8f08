import type { Digest } from "../peers/frame-codecs.ts";
import type { ComparisonFrame } from "../peers/frames.ts";

type Report = Pick<Extract<ComparisonFrame, { type: "digests" }>, "digests" | "isHistoryChanged" | "results">;

/** The fields of a frame that carry these digests. A trailing field can only be sent with those before it. */
export function reportOf(all: readonly Digest[], isHistoryChanged: boolean): Report {
  const digests = all.filter(({ fields }) => fields === undefined);
  const results = all.flatMap(({ position, digest, fields }) =>
    fields === undefined ? [] : { position, digest, fields },
  );
  if (results.length > 0) return { digests, isHistoryChanged, results };
  return { digests, ...(isHistoryChanged && { isHistoryChanged }) };
}

/** The digests of a frame in log order, in which a command's result comes before the state after it. */
export function digestsIn({ digests, results }: Report): readonly Digest[] {
  if (results === undefined) return digests;
  const all = [...results.map((result) => ({ ...result, isState: false })), ...digests];
  return all.sort((a, b) => a.position - b.position);
}
