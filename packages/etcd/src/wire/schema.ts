/** Describes proto3 messages as tables from which TypeScript infers their types. The field names are etcd's. */

/** A 64-bit integer. It is a number whenever it is safe and a bigint otherwise, so equal IDs are always `===`. */
export type Id = number | bigint;

/** A message already encoded by `encode`. It can be used wherever a message of its type is expected. */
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
  /** A message has at most one `oneof`. Its members are null unless set, and are encoded even when they are zero. */
  readonly isOneOf: boolean;
  /** For an enum field, the value names indexed by number. */
  readonly names: readonly string[];
  /** For a message field, its type. This is a function because transactions are recursive. */
  readonly type: (() => MessageType<unknown>) | null;
  /** Exists only for type inference. */
  readonly value?: Value;
}

export interface Field extends FieldSpec {
  readonly name: string;
}

export interface MessageType<Message> {
  /** The fields in ascending order of field number. */
  readonly fields: readonly Field[];
  readonly byNumber: readonly (Field | undefined)[];
  /** A message with every field at its default. All its lists share one frozen array. */
  readonly empty: Message;
}

/** The type of a decoded message. An absent field is zero or empty, or null if it is a message or a `oneof` member. */
export type Of<Type> = Type extends MessageType<infer Message> ? Message : never;

/** The type of a message to be encoded, in which every field is optional. */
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
/** A revision, a count or a time. Values beyond 2^53 are rounded, but still compare correctly with stored values. */
export const int64 = scalar<number>("int64");
export const uint64 = scalar<number>("uint64");
export const signedId = scalar<Id>("signedId");
export const unsignedId = scalar<Id>("unsignedId");
export const string = scalar<string>("string");
/** A password. It is declared as a string, but Go clients can send any bytes, so invalid UTF-8 stays a `Buffer`. */
export const secret = scalar<string | Buffer>("secret");
export const bytes = scalar<Buffer>("bytes");

/** `values` must be numbered from 0 without gaps. A peer may still send a number that has no name. */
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

export function toId(value: bigint): Id {
  const number = Number(value);
  return Number.isSafeInteger(number) ? number : value;
}

/** The input (protobuf or JSON) is not a valid message of the expected type, or exceeds the decoding limits. */
export class WireError extends Error {
  override readonly name = "WireError";
}

export interface DecodeLimits {
  readonly depth: number;
  /** The maximum number of nested messages and list elements. A byte limit is not enough, since each can be tiny. */
  readonly parts: number;
}

export const TRUSTED_LIMITS: DecodeLimits = { depth: 1_000, parts: Infinity };
