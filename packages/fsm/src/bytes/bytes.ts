const CHUNK_BYTES = 8192;

/** Decodes bytes as latin1. The string can be a `Map` key and sorts in the same order as the bytes. */
export function nameOf(bytes: Uint8Array): string {
  if (bytes.length <= CHUNK_BYTES) return fromCharacters(bytes);
  let name = "";
  for (let at = 0; at < bytes.length; at += CHUNK_BYTES) {
    name += fromCharacters(bytes.subarray(at, at + CHUNK_BYTES));
  }
  return name;
}

/**
 * Turns a result of `nameOf` into readable text, by decoding its bytes as UTF-8. Invalid UTF-8 is returned unchanged.
 * `decodeURIComponent` serves as the decoder, so each byte above 127, and "%" itself, is first percent-encoded.
 */
export function textOf(name: string): string {
  try {
    return decodeURIComponent(
      name.replaceAll(/[%\u0080-\u00ff]/g, (one) => `%${one.charCodeAt(0).toString(16)}`),
    );
  } catch {
    return name;
  }
}

/** Returns one character for each byte. The input must be short, because V8 limits the number of arguments. */
function fromCharacters(bytes: Uint8Array): string {
  return String.fromCharCode.apply(null, bytes as unknown as number[]);
}

/** Returns the index of the first name that is at or above `name`. */
export function lowerBound(sorted: readonly string[], name: string): number {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] ?? "") < name) low = middle + 1;
    else high = middle;
  }
  return low;
}
