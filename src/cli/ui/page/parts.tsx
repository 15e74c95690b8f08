import { type ComponentChildren, createContext } from "preact";
import { useContext, useState } from "preact/hooks";

export type Level = "well" | "degraded" | "down" | "unknown" | "note";

const SHAPES: Readonly<Record<Level, string>> = {
  well: "M4.5 8.3l2.4 2.4 4.6-5",
  degraded: "M8 4.2v4.6M8 11.4v.2",
  down: "M5.4 5.4l5.2 5.2M10.6 5.4l-5.2 5.2",
  unknown: "M6 6.2a2 2 0 1 1 2.8 1.9c-.5.2-.8.6-.8 1.1M8 11.6v.2",
  note: "M8 4.6v.2M8 7.4v4.2",
};

/** Each level has a distinct icon, so that it does not rely on colour. */
export function Sign({ level }: { readonly level: Level }) {
  return (
    <svg class={`sign ${level}`} viewBox="0 0 16 16" width="16" height="16" aria-hidden="true">
      <circle cx="8" cy="8" r="8" />
      <path d={SHAPES[level]} />
    </svg>
  );
}

/** While the page gets no updates: the time of its data, as text. */
export const StaleSince = createContext<string | undefined>(undefined);

interface SectionProps {
  readonly id: string;
  readonly title: string;
  readonly children: ComponentChildren;
}

/** Each section says when its data is out of date, because the headline may be scrolled out of view. */
export function Section({ id, title, children }: SectionProps) {
  const since = useContext(StaleSince);
  return (
    <section aria-labelledby={id} class={since === undefined ? undefined : "stale"}>
      <h2 id={id}>
        {title} {since !== undefined && <span class="last-known">last known at {since}</span>}
      </h2>
      {children}
    </section>
  );
}

/** Marks figures from the state of a group that may be out of date. */
export function LastKnown({ isLastKnown }: { readonly isLastKnown?: boolean | undefined }) {
  return isLastKnown ? (
    <>
      {" "}
      <span class="last-known">last known</span>
    </>
  ) : null;
}

/** A sentence whose names stand between backticks. */
export function Sentence({ text }: { readonly text: string }) {
  const parts = text.split("`");
  // An odd count of backticks is part of a name.
  if (parts.length % 2 === 0) return <>{text}</>;
  return <>{parts.map((part, at) => (at % 2 === 1 ? <b key={`${at}`}>{part}</b> : part))}</>;
}

/** A command for a terminal. A click copies it. */
export function Command({ text }: { readonly text: string }) {
  const [isCopied, setCopied] = useState(false);
  const copy = async () => {
    await navigator.clipboard.writeText(text);
    setCopied(true);
    setTimeout(() => setCopied(false), 2_000);
  };
  return (
    <span class="command">
      <code>{text}</code>{" "}
      <button type="button" onClick={copy} aria-label={`Copy ${text}`}>
        {isCopied ? "Copied" : "Copy"}
      </button>
    </span>
  );
}

/**
 * Shows the first `count` items, and a button for the others.
 *
 * @param what - distinguishes the button from others in its section, for screen readers
 */
export function useFirst<T>(items: readonly T[], count: number, what?: string) {
  const [isWhole, setWhole] = useState(false);
  // A button for one or two more rows would take their room.
  if (items.length <= count + 2) return [items, null] as const;
  const button = (
    <button type="button" class="more" aria-expanded={isWhole} onClick={() => setWhole(!isWhole)}>
      {isWhole ? `Show only ${count}` : `Show all ${items.length}`}
      {what !== undefined && <span class="hidden"> {what}</span>}
    </button>
  );
  return [isWhole ? items : items.slice(0, count), button] as const;
}

/** Sorts by name, in natural order. Sorting by a changing value would make rows jump. */
export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name.localeCompare(b.name, "en", { numeric: true });
}

export function countOf(value: number): string {
  return Math.round(value).toLocaleString("en", { notation: "compact" });
}

/** A count. If it is rounded, it shows its exact value on hover. */
export function Count({ of: value }: { readonly of: number | null }) {
  if (value === null) return <>–</>;
  const [text, exact] = [countOf(value), Math.round(value).toLocaleString("en")];
  return text === exact ? text : <abbr title={exact}>{text}</abbr>;
}

const NAMES_MAX = 3;

/** The names, or the first ones and the number of the others. */
export function namesOf(names: readonly string[]): string {
  if (names.length <= NAMES_MAX + 1) return names.join(", ");
  return `${names.slice(0, NAMES_MAX).join(", ")} and ${names.length - NAMES_MAX} others`;
}

interface BarProps {
  /** The filled part of the bar, from 0 to 1. */
  readonly part: number;
  readonly isBad: boolean;
  /** The bar's value as text. */
  readonly text: string;
}

export function Bar({ part, isBad, text }: BarProps) {
  return (
    <span class={`share ${isBad ? "degraded" : ""}`}>
      <span class="bar" aria-hidden="true">
        <span style={{ width: `${part * 100}%` }} />
      </span>{" "}
      {text}
    </span>
  );
}
