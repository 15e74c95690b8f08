// Reads PEM as people save it: indented, on one line, or with `\n` as text. Pass texts through `savedText` first.

const BLOCK = /-----BEGIN ([A-Z0-9 ]{1,40})-----([^-]*)-----END \1-----/g;

export function isPem(text: string): boolean {
  return text.includes("-----BEGIN");
}

/** Returns the PEM blocks whose labels match, in the strict form that OpenSSL reads. */
export function pemBlocks(text: string, label: RegExp): readonly string[] {
  const blocks = [...activeLines(text).matchAll(BLOCK)].filter(([, name = ""]) => label.test(name));
  return blocks.map(([, name, body = ""]) => {
    const lines = body.replaceAll(/[\s"'\\]/g, "").match(/.{1,64}/g) ?? [];
    return [`-----BEGIN ${name}-----`, ...lines, `-----END ${name}-----\n`].join("\n");
  });
}

/** Counts the blocks that start with this label, whether or not they are complete. */
export function countPemBlocks(text: string, label: string): number {
  return activeLines(text).split(`-----BEGIN ${label}`).length - 1;
}

/**
 * Returns what is wrong with a text that should be PEM, as the predicate of a sentence about it, or undefined if the
 * cause is unknown.
 */
export function problemWithKeyText(text: string): string | undefined {
  if (/-----BEGIN ENCRYPTED |Proc-Type: 4,ENCRYPTED/.test(text)) return "is encrypted; decrypt it with `openssl pkey`";
  if (/BEGIN (OPENSSH|SSH2) |^(ssh|ecdsa)-\S+ AAAA/.test(text))
    return "is in SSH format; convert it to PEM, or create a key with `openssl genpkey`";
  if (text.startsWith("0") && text.includes("\ufffd"))
    return "is binary (DER or PKCS #12); convert it to PEM with `openssl`";
  if (/^M[\sA-Za-z0-9+/]{50,}[=\s]*$/.test(text)) return "is base64 without the BEGIN and END lines of PEM";
  const active = activeLines(text);
  if (/[-\u2013\u2014] ?(BEGIN|END)/.test(active.replaceAll(BLOCK, "")))
    return "has a damaged or missing BEGIN or END line; it may have been cut off";
  return isPem(text) && !isPem(active) ? "is commented out with `#`" : undefined;
}

/** Restores escaped line ends, and removes comments, so that a block that is commented out is not trusted. */
function activeLines(text: string): string {
  return text.replaceAll(/(?<!\\)\\+[nrt]/g, "\n").replaceAll(/^[ \t]*#.*/gm, "");
}
