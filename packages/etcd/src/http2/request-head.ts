import type { HeaderField } from "./header-field.js";

export interface RequestHead {
  readonly method: string;
  readonly path: string;
  readonly contentLength: number | null;
  readonly fields: readonly HeaderField[];
  /** The decoded size of the header fields. */
  readonly bytes: number;
}

const COLON = 0x3a;
/** One bit for each pseudo-header of a request. Each may occur once, and only before the regular fields. */
const PSEUDO = { method: 1, path: 2, scheme: 4, authority: 8 } as const;
const UNKNOWN_PSEUDO = 0;

/** Returns null if the request is malformed (RFC 9113, 8.1.1 and 8.3.1) or is a CONNECT, which is not supported. */
export function requestHeadOf(fields: readonly HeaderField[], bytes: number): RequestHead | null {
  let method = "";
  let path = "";
  let contentLength: number | null = null;
  let pseudoSeen = 0;
  let hasRegularField = false;
  for (const { name, value, isAllowed } of fields) {
    if (!isAllowed) return null;
    if (isPseudo(name)) {
      const bit = pseudoBit(name);
      const isRepeated = (pseudoSeen & bit) !== 0;
      if (bit === UNKNOWN_PSEUDO || isRepeated || hasRegularField) return null;
      pseudoSeen |= bit;
      if (bit === PSEUDO.method) method = value;
      else if (bit === PSEUDO.path) path = value;
      continue;
    }
    hasRegularField = true;
    if (name === "content-length") {
      if (!/^\d{1,15}$/.test(value)) return null;
      const length = Number(value);
      if (contentLength !== null && contentLength !== length) return null;
      contentLength = length;
    }
  }
  if (method === "" || path === "" || (pseudoSeen & PSEUDO.scheme) === 0) return null;
  return { method, path, contentLength, fields, bytes };
}

export function areTrailers(fields: readonly HeaderField[]): boolean {
  return fields.every(({ name, isAllowed }) => isAllowed && !isPseudo(name));
}

function isPseudo(name: string): boolean {
  return name.charCodeAt(0) === COLON;
}

function pseudoBit(name: string): number {
  if (name === ":method") return PSEUDO.method;
  if (name === ":path") return PSEUDO.path;
  if (name === ":scheme") return PSEUDO.scheme;
  return name === ":authority" ? PSEUDO.authority : UNKNOWN_PSEUDO;
}
