/** Few enough to pass as the arguments of one call. */
const CHUNK_BYTES = 8_192;

export function base64Of(bytes: Uint8Array): string {
  let binary = "";
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES) {
    binary += Reflect.apply(String.fromCharCode, null, bytes.subarray(at, at + CHUNK_BYTES));
  }
  return btoa(binary);
}

/** Undefined unless the text is base64, with padding and without white space. */
export function bytesOf(text: unknown): Uint8Array<ArrayBuffer> | undefined {
  try {
    const binary = atob(text as string);
    const bytes = new Uint8Array(binary.length);
    for (let at = 0; at < bytes.length; at += 1) bytes[at] = binary.charCodeAt(at);
    return btoa(binary) === text ? bytes : undefined;
  } catch {
    return undefined;
  }
}
