/** A header. Its checks are made once, since the tables of HPACK give the same object again and again. */
export interface HeaderField {
  readonly name: string;
  readonly value: string;
  /** What it counts for in tables and limits (RFC 7541, 4.1). */
  readonly size: number;
  /** Whether a request may have it (RFC 9113, 8.2). */
  readonly isAllowed: boolean;
}

const NAME = /^:?[!-9;-@[-~]+$/;
const BAD_VALUE = /[\0\r\n]|^[ \t]|[ \t]$/;
const OF_HTTP_1 = new Set(["connection", "proxy-connection", "keep-alive", "transfer-encoding", "upgrade"]);

export function headerField(name: string, value: string): HeaderField {
  const isAllowed =
    NAME.test(name) &&
    !BAD_VALUE.test(value) &&
    !OF_HTTP_1.has(name) &&
    (name !== "te" || value === "trailers");
  return { name, value, size: name.length + value.length + 32, isAllowed };
}

/** The first value under a name. */
export function headerValue(fields: readonly HeaderField[], name: string): string | null {
  for (const field of fields) if (field.name === name) return field.value;
  return null;
}
