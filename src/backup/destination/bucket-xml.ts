// Reads the few XML replies of S3, in which no element contains one of the same name.
import { type DestinationEntry, isSafeName } from "./destination.ts";

const ENTITIES: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" };

export interface ListingPage {
  readonly entries: readonly DestinationEntry[];
  readonly nextToken: string | undefined;
}

/**
 * Returns `undefined` for anything but a complete page, because a service starts empty if its bucket seems to be empty.
 */
export function parseListing(xml: string, prefix: string): ListingPage | undefined {
  const [root = ""] = elementsOf(xml, "ListBucketResult");
  const isTruncated = textOf(root, "IsTruncated");
  const nextToken = isTruncated === "true" ? textOf(root, "NextContinuationToken") : undefined;
  if (isTruncated !== "false" && !nextToken) return undefined;
  const objects = elementsOf(root, "Contents");
  if (objects.length !== elementsOf(root, "Key").length) return undefined;
  const entries: DestinationEntry[] = [];
  for (const object of objects) {
    const key = textOf(object, "Key");
    const size = textOf(object, "Size") ?? "";
    const modifiedMs = Date.parse(textOf(object, "LastModified") ?? "");
    if (!key?.startsWith(prefix) || !/^\d{1,15}$/.test(size) || Number.isNaN(modifiedMs)) return undefined;
    const name = key.slice(prefix.length);
    if (isSafeName(name)) entries.push({ name, bytes: Number(size), modifiedMs });
  }
  for (const folder of elementsOf(root, "CommonPrefixes")) {
    const name = (textOf(folder, "Prefix") ?? "").slice(prefix.length).replace(/\/$/, "");
    if (isSafeName(name)) entries.push({ name: `${name}/`, bytes: 0, modifiedMs: 0 });
  }
  return { entries, nextToken };
}

/** The text of the first element with that name. */
export function textOf(xml: string, name: string): string | undefined {
  return elementsOf(xml, name)[0]?.replace(
    /&(amp|lt|gt|quot|apos|#\d{1,6}|#x[\da-fA-F]{1,5});/g,
    (_, entity: string) => ENTITIES[entity] ?? String.fromCodePoint(Number(`0${entity.slice(1)}`)),
  );
}

export function escapeXml(text: string): string {
  return text.replace(/[&<>]/g, (character) => `&#${character.charCodeAt(0)};`);
}

function elementsOf(xml: string, name: string): readonly string[] {
  const [, ...opened] = xml.split(new RegExp(`<${name}(?:\\s[^<>]*)?>`));
  return opened.flatMap((rest) => {
    const end = rest.indexOf(`</${name}>`);
    return end < 0 ? [] : [rest.slice(0, end)];
  });
}
