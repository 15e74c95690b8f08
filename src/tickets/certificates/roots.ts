import { TicketObjection } from "../../discovery/index.ts";
import { badOption } from "../../env/index.ts";
import { isKeyInBase64, isPem } from "../../identity/index.ts";
import { readSmallFile } from "../host/read-credential-file.ts";
import { checkOptionalTexts } from "../validation-helpers.ts";
import { type ParsedCertificate, readPemCertificates, unreadBlockOf, whyNoCertificates } from "./certificate.ts";
import { problemWithAuthority } from "./chain.ts";

/** The roots that can be read now. */
export interface TrustedRoots {
  readonly roots: readonly ParsedCertificate[];
  /** Why some roots are missing. The objection is undecided, because a missing root may have signed a ticket. */
  readonly failure: TicketObjection | undefined;
  /** The result of `unreadBlockOf`. It is no failure, because the other roots still work. */
  readonly unread?: string | undefined;
}

/** Roots, or what is wrong with their text. */
type Parsed = TrustedRoots | string;

/**
 * Validates the `roots` option, and returns a function that reads the roots.
 *
 * Files are read on every call and parsed again if they have changed, so a `network.update({})` right after a change
 * uses the new roots.
 *
 * @throws `bad-option`
 */
export function rootReader(option: unknown): () => TrustedRoots {
  const sources = checkOptionalTexts("roots", option)?.map((text) =>
    isPem(text) || isWronglyEncoded(text) ? givenRoots(text.trim()) : rootFile(text),
  );
  if (sources === undefined) throw badOption("roots", "is missing; pass your CA certificate as a path or as PEM");
  return () => {
    const results = sources.map((read) => read());
    return {
      roots: results.flatMap(({ roots }) => roots),
      failure: results.find(({ failure }) => failure !== undefined)?.failure,
      unread: results.find(({ unread }) => unread !== undefined)?.unread,
    };
  };
}

function isWronglyEncoded(text: string): boolean {
  return !isPem(text) && (text.includes("\0") || isKeyInBase64(text));
}

function givenRoots(text: string): () => TrustedRoots {
  const roots = parseRoots(text);
  if (typeof roots === "string") throw badOption("roots", roots);
  return () => roots;
}

function rootFile(path: string): () => TrustedRoots {
  let last: { readonly text: string; readonly roots: Parsed } | undefined;
  const read = (): TrustedRoots => {
    try {
      const text = readSmallFile(path);
      if (last?.text !== text) last = { text, roots: parseRoots(text) };
      if (typeof last.roots === "string") throw new TicketObjection(`${path} ${last.roots}`, { isUndecided: true });
      return last.roots;
    } catch (cause) {
      if (TicketObjection.is(cause)) return { roots: [], failure: cause };
      throw cause;
    }
  };
  // A file that is missing or incomplete may still arrive, but waiting does not fix its encoding.
  read();
  if (last !== undefined && isWronglyEncoded(last.text)) throw badOption("roots", `names ${path}, which ${last.roots}`);
  return read;
}

/** A bundle may contain unusable roots. They are kept so that a rejection can report what is wrong with them. */
function parseRoots(text: string): Parsed {
  const roots = readPemCertificates(text);
  if (roots === undefined) return whyNoCertificates(text);
  const problems = roots.map(problemWithAuthority);
  if (problems.includes(undefined)) return { roots, failure: undefined, unread: unreadBlockOf(text) };
  return `has no usable root: its first certificate ${problems[0]}`;
}
