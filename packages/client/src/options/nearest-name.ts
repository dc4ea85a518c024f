/** Names that other libraries use, in lower case, and the options that mean the same here. */
const SYNONYMS: ReadonlyMap<string, readonly string[]> = new Map([
  ["ttl", ["ttlSeconds", "lease"]],
  ["ttlms", ["ttlSeconds", "lease"]],
  ["ttlseconds", ["lease"]],
  ["leaseid", ["lease"]],
  ["timeout", ["timeoutMs"]],
  ["deadline", ["timeoutMs"]],
  ["abortsignal", ["signal"]],
  ["prevkv", ["previous"]],
  ["revision", ["fromRevision"]],
  ["startrevision", ["fromRevision"]],
  ["reverse", ["order"]],
  ["hosts", ["endpoints"]],
  ["servers", ["endpoints"]],
  ["ssl", ["tls"]],
  ["from", ["start"]],
  ["to", ["end"]],
  ["rangeend", ["end"]],
]);

/** A shorter name is the beginning or the end of too many others. */
const PART_LENGTH_MIN = 3;
/** A name of this length or more may have two slips in it, a shorter one only one. */
const TWO_SLIPS_LENGTH = 8;

/** Finds the name of which `wrong` is a synonym or a misspelling; null when there is none. */
export function mistakenName(wrong: string, names: readonly string[]): string | null {
  const given = plain(wrong);
  const synonym = SYNONYMS.get(given)?.find((name) => names.includes(name));
  if (synonym !== undefined) return synonym;
  const slipsMax = given.length < TWO_SLIPS_LENGTH ? 1 : 2;
  for (let slips = 0; slips <= slipsMax; slips += 1) {
    const found = names.find((name) => isWithin(given, plain(name), slips));
    if (found !== undefined) return found;
  }
  return null;
}

/** As `mistakenName`, but it also takes a name that `wrong` abbreviates or extends. */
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

/** Whether so many slips turn one text into the other. A slip adds, drops or changes a letter, or swaps two neighbours. */
function isWithin(left: string, right: string, slips: number): boolean {
  if (left === right) return true;
  if (slips === 0) return false;
  let same = 0;
  while (left[same] === right[same]) same += 1;
  const without = (ofLeft: number, ofRight: number): boolean =>
    isWithin(left.slice(same + ofLeft), right.slice(same + ofRight), slips - 1);
  const isSwapped = left[same] === right[same + 1] && left[same + 1] === right[same];
  return without(1, 1) || without(1, 0) || without(0, 1) || (isSwapped && without(2, 2));
}
