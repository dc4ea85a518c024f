import { isDue } from "@raftkv/kit/model";

const SHOWN_MAX = 1_500;

/**
 * Returns whether `actual` has everything that `expected` has. It may have further fields. A client gets bytes as text,
 * gets null for an empty fence and no lease for a key with a time to live, and lacks a `previous` that it did not ask for.
 */
export function agrees(expected: unknown, actual: unknown, isOfClient = false): boolean {
  if (expected === actual || expected === undefined) return true;
  if (expected instanceof Uint8Array) {
    if (actual instanceof Uint8Array) return Buffer.compare(expected, actual) === 0;
    return isOfClient && Buffer.from(expected).toString() === (actual ?? "");
  }
  if (isOfClient && typeof expected === "number") return isDue(expected) && actual === 0;
  if (isOfClient && actual === undefined)
    return expected === null || expected === "" || (Array.isArray(expected) && expected.length === 0);
  if (typeof expected !== "object" || typeof actual !== "object" || expected === null || actual === null)
    return false;
  if (Array.isArray(expected) && expected.length !== (actual as unknown[]).length) return false;
  for (const name in expected)
    if (!agrees(Reflect.get(expected, name), Reflect.get(actual, name), isOfClient)) return false;
  return true;
}

export function shown(value: unknown): string {
  const text = JSON.stringify(value, function (this: Record<string, unknown>, name, plain: unknown) {
    const raw = this[name];
    if (raw instanceof Uint8Array) return Buffer.from(raw).toString("latin1");
    return typeof plain === "bigint" ? String(plain) : plain;
  });
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text;
}
