import { describe, isCount } from "../wire/values.js";

/** Rejects one invalid request without failing its frame. It is thrown and caught inside the decoder. */
export class RequestFault extends Error {
  override readonly name = "RequestFault";
  readonly code: "INVALID_ARGUMENT" | "TOO_LARGE";
  readonly limit: number | null;

  constructor(message: string, tooLarge: { readonly limit: number } | null = null) {
    // The stack trace is never used, and capturing it would make rejecting a request four times as slow (C5).
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(message);
    Error.stackTraceLimit = stackTraceLimit;
    this.code = tooLarge === null ? "INVALID_ARGUMENT" : "TOO_LARGE";
    this.limit = tooLarge === null ? null : tooLarge.limit;
  }
}

/** Builds the error message for an oversized key or value. The client and the node both use it. */
export function tooLargeMessage(what: "key" | "value", bytes: number, limit: number): string {
  return `the ${what} has ${bytes} bytes, the cluster takes ${limit} (--max-${what}-bytes)`;
}

export function wantBytes(value: unknown, what: "key" | "value", limit: number): Buffer {
  if (!Buffer.isBuffer(value))
    throw new RequestFault(`the ${what} is ${describe(value)}: bytes are expected`);
  if (value.length > limit) throw new RequestFault(tooLargeMessage(what, value.length, limit), { limit });
  return value;
}

export function wantCount(value: unknown, name: string, max = Number.MAX_SAFE_INTEGER): number {
  if (isCount(value) && value <= max) return value;
  const upTo = max === Number.MAX_SAFE_INTEGER ? "2^53 - 1" : String(max);
  throw new RequestFault(`${name} is ${describe(value)}: a whole number from 0 to ${upTo} is expected`);
}

/** Like `wantCount`, but rejects 0, which is never a valid id. */
export function wantId(value: unknown, name: string, max = Number.MAX_SAFE_INTEGER): number {
  if (value !== 0) return wantCount(value, name, max);
  throw new RequestFault(`${name} is 0: a whole number from 1 is expected`);
}

export function wantArray(value: unknown, name: string): readonly unknown[] {
  if (Array.isArray(value)) return value as readonly unknown[];
  throw new RequestFault(`${name} are ${describe(value)}: an array is expected`);
}

export function wantTuple(value: unknown, length: number, name: string): readonly unknown[] {
  if (Array.isArray(value) && value.length === length) return value as readonly unknown[];
  throw new RequestFault(`${name} is ${describe(value)}: an array of ${length} is expected`);
}

export function wantBoolean(value: unknown, name: string): boolean {
  if (typeof value === "boolean") return value;
  throw new RequestFault(`${name} is ${describe(value)}: a boolean is expected`);
}
