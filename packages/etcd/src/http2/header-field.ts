/** A header. It is validated once, on creation, because the HPACK tables return the same object many times. */
export interface HeaderField {
  readonly name: string;
  readonly value: string;
  /** The size that counts toward table and header limits (RFC 7541, 4.1). */
  readonly size: number;
  /** Whether the header is valid in a request (RFC 9113, 8.2). */
  readonly isAllowed: boolean;
}

const NAME = /^:?[!-9;-@[-~]+$/;
const BAD_VALUE = /[\0\r\n]|^[ \t]|[ \t]$/;
const HTTP1_ONLY = new Set(["connection", "proxy-connection", "keep-alive", "transfer-encoding", "upgrade"]);

export function headerField(name: string, value: string): HeaderField {
  const isAllowed =
    NAME.test(name) &&
    !BAD_VALUE.test(value) &&
    !HTTP1_ONLY.has(name) &&
    (name !== "te" || value === "trailers");
  return { name, value, size: name.length + value.length + 32, isAllowed };
}

export function headerValue(fields: readonly HeaderField[], name: string): string | null {
  for (const field of fields) if (field.name === name) return field.value;
  return null;
}
