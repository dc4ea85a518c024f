import { ownBytes } from "@raftkv/protocol";
import { KV, Lease, NO_BYTES } from "../wire/index.js";
import type { Method } from "../wire/method.js";
import type { Field, MessageType } from "../wire/schema.js";
import type { FieldLimits } from "./limits.js";

/** A nested message or an element of a list takes about this much memory beside its bytes. */
const PART_BYTES = 96;

/** These are answered within the time of a request. Any other call may wait for days. */
const BRIEF: ReadonlySet<Method> = new Set([...Object.values(KV), ...Object.values(Lease)]);

const SIZED_FIELDS = new WeakMap<MessageType<unknown>, readonly Field[]>();

/** The fields that are more than one number. */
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
 * Holds every key, name, range and value of a decoded request against its limit, and gives each memory of its own, so that no service
 * keeps a socket's chunk or an inflated message alive (C7). It goes by the message's table, so a new call is covered as it is.
 */
export class KeptRequest {
  /** The memory that the request takes now. */
  bytes = 0;
  /** A field is longer than its limit. */
  isTooLarge = false;
  readonly #limits: FieldLimits;
  readonly #isBrief: boolean;

  constructor(method: Method, request: unknown, limits: FieldLimits) {
    this.#limits = limits;
    this.#isBrief = BRIEF.has(method);
    this.#message(method.request, request as Record<string, unknown>);
  }

  #message(type: MessageType<unknown>, message: Record<string, unknown>): void {
    for (const field of sizedFieldsOf(type)) {
      const value = message[field.name];
      if (value === null) continue;
      if (!field.isList) message[field.name] = this.#value(field, value);
      else {
        const elements = value as unknown[];
        this.bytes += PART_BYTES * elements.length;
        for (let at = 0; at < elements.length; at += 1) elements[at] = this.#value(field, elements[at]);
      }
    }
  }

  #value(field: Field, value: unknown): unknown {
    if (field.type !== null) {
      this.bytes += PART_BYTES;
      this.#message(field.type(), value as Record<string, unknown>);
    } else if (typeof value === "string") this.#count(field, value.length);
    else if (Buffer.isBuffer(value)) {
      if (value.length === 0) return NO_BYTES;
      this.#count(field, value.length);
      if (!this.isTooLarge) return ownBytes(value, this.#isBrief);
    }
    return value;
  }

  #count({ kind, name }: Field, length: number): void {
    const { keyBytes, textBytes, valueBytes } = this.#limits;
    const bytesMax = kind !== "bytes" ? textBytes : name === "value" ? valueBytes : keyBytes;
    this.bytes += length;
    if (length > bytesMax) this.isTooLarge = true;
  }
}
