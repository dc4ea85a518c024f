/**
 * Describes protobuf messages (proto3) as tables, of which the compiler derives their types. Fields have the names that they have
 * in etcd's documentation and in its JSON.
 */

/** An exact 64-bit integer. Decoding gives a number if it is a safe integer and else a bigint, so `===` and `Map` work on it. */
export type Id = number | bigint;

/** A message that `encode` has made. It may stand wherever a message of its type may. */
export type Encoded = Uint8Array;

export type Kind =
  | "bool"
  | "uint32"
  | "int64"
  | "uint64"
  | "signedId"
  | "unsignedId"
  | "enum"
  | "string"
  | "secret"
  | "bytes"
  | "message";

export interface FieldSpec<Value = unknown> {
  readonly number: number;
  readonly kind: Kind;
  readonly isList: boolean;
  /** A message has at most one `oneof`. Its members are null unless they are set, and are written also when they are zero. */
  readonly isOneOf: boolean;
  /** Of an enum: its names, by their numbers. */
  readonly names: readonly string[];
  /** Of a message. It is a function because transactions hold transactions. */
  readonly type: (() => MessageType<unknown>) | null;
  /** Only the compiler reads this. */
  readonly value?: Value;
}

export interface Field extends FieldSpec {
  readonly name: string;
}

export interface MessageType<Message> {
  /** Ascending by number. */
  readonly fields: readonly Field[];
  readonly byNumber: readonly (Field | undefined)[];
  /** Every field at its default. All lists are one frozen array. */
  readonly empty: Message;
}

/** A decoded message has every field: zero, empty, or null for a message and for a member of a `oneof`. */
export type Of<Type> = Type extends MessageType<infer Message> ? Message : never;

/** A message to be sent: any field may be left out. */
export type Init<Message> = { readonly [Name in keyof Message]?: InitValue<Message[Name]> | undefined };

type InitValue<Value> = Value extends Uint8Array
  ? Uint8Array
  : Value extends readonly (infer Element)[]
    ? readonly InitValue<Element>[]
    : Value extends object
      ? Init<Value> | Encoded
      : Value;

type Specs = Readonly<Record<string, FieldSpec>>;
type MessageOf<Fields extends Specs> = {
  readonly [Name in keyof Fields]: Fields[Name] extends FieldSpec<infer Value> ? Value : never;
};

export const NO_BYTES: Buffer = Buffer.alloc(0);
export const NO_ELEMENTS: readonly never[] = Object.freeze([]);

function scalar<Value>(kind: Kind): (number: number) => FieldSpec<Value> {
  return (number) => ({ number, kind, isList: false, isOneOf: false, names: [], type: null });
}

export const bool = scalar<boolean>("bool");
export const uint32 = scalar<number>("uint32");
/** A revision, a count or a time. Beyond 2^53 it is rounded, which keeps its order against all that a store can hold. */
export const int64 = scalar<number>("int64");
export const uint64 = scalar<number>("uint64");
export const signedId = scalar<Id>("signedId");
export const unsignedId = scalar<Id>("unsignedId");
export const string = scalar<string>("string");
/** A string whose every byte counts. Go sends any bytes as a string, so one that is no UTF-8 is decoded as bytes. */
export const secret = scalar<string | Buffer>("secret");
export const bytes = scalar<Buffer>("bytes");

/** A peer may send a number that has no name. `values` must count from 0 without gaps. */
export function enumOf(number: number, values: Readonly<Record<string, number>>): FieldSpec<number> {
  return { ...scalar<number>("enum")(number), names: Object.keys(values) };
}

export function nested<Message>(
  number: number,
  type: MessageType<Message> | (() => MessageType<Message>),
): FieldSpec<Message | null> {
  return { ...scalar<Message>("message")(number), type: typeof type === "function" ? type : () => type };
}

export function list<Value>(spec: FieldSpec<Value>): FieldSpec<readonly NonNullable<Value>[]> {
  return { ...(spec as FieldSpec<never>), isList: true };
}

export function oneOf<Value>(spec: FieldSpec<Value>): FieldSpec<Value | null> {
  return { ...spec, isOneOf: true };
}

export function message<Fields extends Specs>(specs: Fields): MessageType<MessageOf<Fields>> {
  const fields = Object.entries(specs)
    .map(([name, { number, kind, isList, isOneOf, names, type }]): Field => {
      return { name, number, kind, isList, isOneOf, names, type };
    })
    .sort((a, b) => a.number - b.number);
  const byNumber = Array.from({ length: (fields.at(-1)?.number ?? 0) + 1 }, (_, number) =>
    fields.find((field) => field.number === number),
  );
  const empty = Object.fromEntries(fields.map((field) => [field.name, defaultOf(field)]));
  return { fields, byNumber, empty: empty as MessageOf<Fields> };
}

function defaultOf({ kind, isList, isOneOf }: Field): unknown {
  if (isList) return NO_ELEMENTS;
  if (isOneOf || kind === "message") return null;
  if (kind === "bool") return false;
  if (kind === "string" || kind === "secret") return "";
  return kind === "bytes" ? NO_BYTES : 0;
}

/** The form in which decoding gives an id. */
export function toId(value: bigint): Id {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}

/** Bytes or JSON that are no message of the type, or one past the limits. */
export class WireError extends Error {
  override readonly name = "WireError";
}

/** What one message may make a decoder do. */
export interface DecodeLimits {
  /** Messages within each other. */
  readonly depth: number;
  /** Messages and elements of lists in all: two bytes on the wire become an object. */
  readonly parts: number;
}

/** For messages of a server that we chose to ask. */
export const TRUSTING: DecodeLimits = { depth: 1_000, parts: Infinity };
