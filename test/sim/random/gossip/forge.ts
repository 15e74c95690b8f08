import type { News } from "../../../../src/discovery/index.ts";
import type { SeededRandom } from "../../../../src/env/index.ts";

/** Returns news that the peer never signed: one byte or the time is changed, and the signature is still the old one. */
export function forge(news: News, random: SeededRandom): News {
  if (news.type === "departure") {
    const { departure } = news;
    return { ...news, departure: { ...departure, startMs: departure.startMs + 1 + random.below(10_000) } };
  }
  const { signed } = news;
  const bytes = signed.bytes.slice();
  // The first 65 bytes stay. A record of an unknown format would be skipped, and another network or peer would make it somebody else's record.
  const at = 65 + random.below(bytes.length - 65);
  bytes[at] = (bytes[at] as number) ^ (1 << random.below(8));
  return { ...news, signed: { ...signed, bytes } };
}
