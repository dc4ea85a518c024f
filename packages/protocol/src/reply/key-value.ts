import { bytes, count, list, tuple } from "../wire/values.js";
import { shownLease } from "../lease-numbers.js";
import { ENTRY_FIELDS } from "../op.js";
import type { KeyValue } from "./key-value-columns.js";

/** `[key, value, createRevision, modRevision, version, lease]` */
export type WireKeyValue = readonly [Uint8Array, Uint8Array, number, number, number, number];

export function keyValueToWire(kv: KeyValue): WireKeyValue {
  return [kv.key, kv.value, kv.createRevision, kv.modRevision, kv.version, shownLease(kv.lease)];
}

/** @throws {ProtocolError} if the value is malformed. */
function keyValueFromWire(value: unknown): KeyValue {
  const fields = tuple(value, ENTRY_FIELDS, "a key with its value");
  return {
    key: bytes(fields[0], "a key"),
    value: bytes(fields[1], "a value"),
    createRevision: count(fields[2], "the create revision"),
    modRevision: count(fields[3], "the modify revision"),
    version: count(fields[4], "the version"),
    lease: count(fields[5], "the lease"),
  };
}

export function previousFromWire(value: unknown): KeyValue | null {
  return value === null ? null : keyValueFromWire(value);
}

export function keyValuesFromWire(value: unknown): readonly KeyValue[] {
  return list(value, "the keys with their values").map(keyValueFromWire);
}
