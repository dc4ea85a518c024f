import { ownBytes } from "@raftkv/protocol";
import { KV, Lease, NO_BYTES } from "../wire/index.js";
import type { Method } from "../wire/method.js";
import type { Field, MessageType } from "../wire/schema.js";
import type { FieldLimits } from "./limits.js";

/** The approximate memory overhead of a nested message or a list element. */
const PART_BYTES = 96;

/** The methods whose calls finish within the request timeout. Calls of other methods may wait for days. */
const SHORT_LIVED: ReadonlySet<Method> = new Set([...Object.values(KV), ...Object.values(Lease)]);

const SIZED_FIELDS = new WeakMap<MessageType<unknown>, readonly Field[]>();

/** Returns the fields whose size can vary, which leaves out plain numbers and booleans. */
function sizedFieldsOf(type: MessageType<unknown>): readonly Field[] {
  let fields = SIZED_FIELDS.get(type);
  if (fields === undefined) {
    const empty = type.empty as Record<string, unknown>;
    fields = type.fields.filter(({ name }) => !["number", "boolean"].includes(typeof empty[name]));
    SIZED_FIELDS.set(type, fields);
  }
  return fields;
}

/**
 * Checks each field of a decoded request against its size limit, and adds up the request's memory. Byte fields are
 * copied, because a view would keep a whole socket chunk or decompressed message in memory (C7).
 */
export class KeptRequest {
  bytes = 0;
  isTooLarge = false;
  readonly #limits: FieldLimits;
  readonly #isShortLived: boolean;

  constructor(method: Method, request: unknown, limits: FieldLimits) {
    this.#limits = limits;
    this.#isShortLived = SHORT_LIVED.has(method);
    this.#visitMessage(method.request, request as Record<string, unknown>);
  }

  #visitMessage(type: MessageType<unknown>, message: Record<string, unknown>): void {
    for (const field of sizedFieldsOf(type)) {
      const value = message[field.name];
      if (value === null) continue;
      if (!field.isList) message[field.name] = this.#visitValue(field, value);
      else {
        const elements = value as unknown[];
        this.bytes += PART_BYTES * elements.length;
        for (let at = 0; at < elements.length; at += 1) elements[at] = this.#visitValue(field, elements[at]);
      }
    }
  }

  /** Returns what the request keeps in place of `value`. */
  #visitValue(field: Field, value: unknown): unknown {
    if (field.type !== null) {
      this.bytes += PART_BYTES;
      this.#visitMessage(field.type(), value as Record<string, unknown>);
      return value;
    }
    if (typeof value === "string") this.#count(field, value.length);
    if (!Buffer.isBuffer(value)) return value;
    if (value.length === 0) return NO_BYTES;
    this.#count(field, value.length);
    return this.isTooLarge ? value : ownBytes(value, this.#isShortLived);
  }

  #count(field: Field, length: number): void {
    this.bytes += length;
    if (length > this.#bytesMaxOf(field)) this.isTooLarge = true;
  }

  #bytesMaxOf({ kind, name }: Field): number {
    if (kind !== "bytes") return this.#limits.textBytes;
    return name === "value" ? this.#limits.valueBytes : this.#limits.keyBytes;
  }
}
