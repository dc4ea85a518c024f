// Finds the numbers that JSON.parse would round. `update` looks at every value that it reads, so this is one pass over
// the bytes: a regular expression takes as long as parsing and writing the value together.

const QUOTE = 0x22;
const PLUS = 0x2b;
const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const UPPER_E = 0x45;
const BACKSLASH = 0x5c;
const LOWER_E = 0x65;

/** A double holds every number of this many digits. */
const EXACT_DIGITS = 15;
/** Programs write a double with up to this many digits, such as 0.10000000000000001 for 0.1. */
const DOUBLE_DIGITS = 17;
/** A number with more digits before its point may be a time or an amount, whose last digit counts. */
const SMALL_DIGITS = 9;

/** Returns the numbers of a JSON text that would be other ones after JavaScript has read and written them. */
export function inexactNumbersIn(json: Uint8Array): string[] {
  const found: string[] = [];
  for (let at = 0; at < json.length;) {
    let byte = json[at] ?? 0;
    if (byte === QUOTE) {
      for (at += 1; at < json.length && json[at] !== QUOTE; at += 1) if (json[at] === BACKSLASH) at += 1;
    }
    if (byte < ZERO || byte > NINE) {
      at += 1;
      continue;
    }
    const from = at;
    let [digits, wholeDigits] = [0, Infinity];
    for (; (byte >= ZERO && byte <= NINE) || byte === POINT; byte = json[(at += 1)] ?? 0) {
      if (byte === POINT) wholeDigits = digits;
      else if (digits > 0 || byte !== ZERO) digits += 1;
    }
    const hasExponent = byte === LOWER_E || byte === UPPER_E;
    if (hasExponent)
      do byte = json[(at += 1)] ?? 0;
      while ((byte >= ZERO && byte <= NINE) || byte === PLUS || byte === MINUS);
    const fits = digits <= (wholeDigits <= SMALL_DIGITS ? DOUBLE_DIGITS : EXACT_DIGITS);
    if (fits && !hasExponent) continue;
    const text = Buffer.from(json.subarray(from, at)).toString();
    if (isChanged(text, fits)) found.push(text);
  }
  return found;
}

/** @param fits whether the digits fit a double, so that only the exponent can be out of range. */
function isChanged(text: string, fits: boolean): boolean {
  const [number, digits] = [Number(text), digitsOf(text)];
  if (fits) return number === Infinity || (number === 0 && digits !== "");
  const isDouble = text.includes(".") && digits === digitsOf(number.toPrecision(DOUBLE_DIGITS));
  return !isDouble && digits !== digitsOf(String(number));
}

/** Returns the significant digits of a number. */
function digitsOf(number: string): string {
  return number.replace(/e.*|\./gi, "").replace(/^0+|(?<!0)0+$/g, "");
}
