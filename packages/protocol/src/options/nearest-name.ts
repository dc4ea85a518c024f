/** Maps the lower-cased option names of other libraries to their equivalents here. */
const SYNONYMS: ReadonlyMap<string, string> = new Map([
  ["ttl", "ttlSeconds"],
  ["ttlms", "ttlSeconds"],
  ["leaseid", "lease"],
  ["timeout", "timeoutMs"],
  ["delay", "delayMs"],
  ["backoff", "backoffMs"],
  ["linger", "lingerMs"],
  ["abortsignal", "signal"],
  ["prevkv", "previous"],
  ["startrevision", "fromRevision"],
  ["reverse", "order"],
  ["hosts", "endpoints"],
  ["servers", "endpoints"],
  ["ssl", "tls"],
  ["from", "start"],
  ["to", "end"],
  ["rangeend", "end"],
]);

/** The minimum length of an abbreviation. A shorter one would match the start or end of too many options. */
const PART_LENGTH_MIN = 3;
/**
 * The minimum name lengths at which one or two wrong letters count as a typo. In a very short name, one wrong letter
 * often makes another word (`end`, `env`).
 */
const ONE_TYPO_LENGTH = 5;
const TWO_TYPOS_LENGTH = 10;

/** Returns the entry of `names` that `wrong` is clearly a synonym or misspelling of, or null. */
export function mistakenName(wrong: string, names: readonly string[]): string | null {
  const given = plain(wrong);
  const synonym = SYNONYMS.get(given);
  if (synonym !== undefined && names.includes(synonym)) return synonym;
  return (
    names.find((name) => plain(name) === given) ?? names.find((name) => isTypoOf(given, plain(name))) ?? null
  );
}

/** Like `mistakenName`, but also matches a name that `wrong` abbreviates or extends. */
export function nearestName(wrong: string, names: readonly string[]): string | null {
  const given = plain(wrong);
  const overlaps = (name: string): boolean =>
    given.length >= PART_LENGTH_MIN &&
    (name.startsWith(given) || name.endsWith(given) || given.startsWith(name));
  return mistakenName(wrong, names) ?? names.find((name) => overlaps(plain(name))) ?? null;
}

function plain(name: string): string {
  return name.toLowerCase().replaceAll(/[-_ ]/g, "");
}

function isTypoOf(given: string, name: string): boolean {
  const letters = (text: string): string => text.split("").toSorted().join("");
  if (letters(given) === letters(name)) return isWithin(given, name, 1);
  // A different first letter or a plural makes a distinct word: `border` and `orders` are not typos of `order`.
  if (given[0] !== name[0] || given === `${name}s` || name.length < ONE_TYPO_LENGTH) return false;
  return isWithin(given, name, given.length < TWO_TYPOS_LENGTH ? 1 : 2);
}

/** Returns whether the edit distance is at most `edits`, counting a swap of adjacent letters as one edit. */
function isWithin(left: string, right: string, edits: number): boolean {
  if (left === right) return true;
  if (edits === 0) return false;
  let same = 0;
  while (left[same] === right[same]) same += 1;
  const without = (ofLeft: number, ofRight: number): boolean =>
    isWithin(left.slice(same + ofLeft), right.slice(same + ofRight), edits - 1);
  const isSwapped = left[same] === right[same + 1] && left[same + 1] === right[same];
  return without(1, 1) || without(1, 0) || without(0, 1) || (isSwapped && without(2, 2));
}
