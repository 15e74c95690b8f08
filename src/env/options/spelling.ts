/**
 * Suggests the name that was probably meant: `timeoutMs` for `timeout`, `bootstrap` for `bootstap`. Undefined if no
 * name is similar enough.
 */
export function nearestName(given: string, names: Iterable<string>): string | undefined {
  const wanted = letters(given);
  if (wanted.length > LENGTH_MAX) return undefined;
  let nearest: { readonly name: string; readonly distance: number } | undefined;
  for (const name of names) {
    const distance = distanceOf(wanted, letters(name));
    if (distance < (nearest?.distance ?? Number.POSITIVE_INFINITY)) nearest = { name, distance };
  }
  return nearest?.name;
}

const LENGTH_MAX = 64;
const PART_LENGTH_MIN = 4;

/** Makes `data-dir`, `DATA_DIR` and `dataDir` equal. */
function letters(name: string): string {
  return name.toLowerCase().replaceAll(/[^\p{L}\p{N}]/gu, "");
}

/** 0 if both names are the same, `Infinity` if they differ too much for a typing error. */
function distanceOf(given: string, name: string): number {
  if (given === name) return 0;
  const longest = Math.max(given.length, name.length);
  if (longest > LENGTH_MAX) return Number.POSITIVE_INFINITY;
  const edits = editsBetween(given, name);
  if (edits <= (longest > 5 ? 2 : 1) && edits < longest / 2) return edits;
  const [short, long] = given.length < name.length ? [given, name] : [name, given];
  return short.length >= PART_LENGTH_MIN && long.includes(short) ? longest : Number.POSITIVE_INFINITY;
}

/** Counts letters that are missing, added, wrong, or swapped with their neighbour (optimal string alignment). */
export function editsBetween(a: string, b: string): number {
  let [beforeLast, last]: [number[], number[]] = [[], Array.from({ length: b.length + 1 }, (_, column) => column)];
  for (let row = 1; row <= a.length; row++) {
    const current = [row];
    for (let column = 1; column <= b.length; column++) {
      const isSame = a[row - 1] === b[column - 1];
      const isSwapped = row > 1 && column > 1 && a[row - 1] === b[column - 2] && a[row - 2] === b[column - 1];
      const [missing = 0, extra = 0, changed = 0] = [last[column], current[column - 1], last[column - 1]];
      current[column] = Math.min(missing + 1, extra + 1, changed + (isSame ? 0 : 1));
      if (isSwapped) current[column] = Math.min(current[column] ?? 0, (beforeLast[column - 2] ?? 0) + 1);
    }
    [beforeLast, last] = [last, current];
  }
  return last[b.length] ?? 0;
}
