import { WireError, toId } from "../wire/schema.js";
import type { Field, Id, MessageType } from "../wire/schema.js";

const BASE64 = /^[\w+/-]*={0,2}$/;
const INTEGER = /^-?\d{1,20}$/;

const NAMES = new WeakMap<MessageType<unknown>, ReadonlyMap<string, Field>>();

/** Returns a message's fields by both of the names that JSON may use: `range_end` and `rangeEnd`. */
function fieldsOf(type: MessageType<unknown>): ReadonlyMap<string, Field> {
  const known = NAMES.get(type);
  if (known !== undefined) return known;
  const fields = new Map<string, Field>();
  for (const field of type.fields) {
    const camelCaseName = field.name.replace(/_(.)/g, (_, letter: string) => letter.toUpperCase());
    fields.set(field.name, field);
    fields.set(camelCaseName, field);
  }
  NAMES.set(type, fields);
  return fields;
}

/**
 * Converts parsed JSON to the same form that `decode` returns for protobuf. Unknown fields are ignored, and null means
 * that a field is absent. The caller must already have limited the nesting depth.
 * @throws {WireError}
 */
export function fromJson<Message>(type: MessageType<Message>, json: unknown, name = "the request"): Message {
  if (typeof json !== "object" || Array.isArray(json)) throw invalid(name, json, "an object");
  const message = { ...type.empty } as Record<string, unknown>;
  const fields = fieldsOf(type);
  let oneOfField: Field | null = null;
  for (const [key, value] of Object.entries(json ?? {})) {
    const field = fields.get(key);
    if (field === undefined || value === null) continue;
    if (field.isOneOf) {
      if (oneOfField !== null)
        throw new WireError(
          `${name} has both ${oneOfField.name} and ${field.name}, but may have only one of them`,
        );
      oneOfField = field;
    }
    if (!field.isList) message[field.name] = valueOf(field, value);
    else if (Array.isArray(value)) message[field.name] = value.map((element) => valueOf(field, element));
    else throw invalid(field.name, value, "a list");
  }
  return message as Message;
}

function valueOf(field: Field, value: unknown): unknown {
  const { kind, name, names, type } = field;
  if (type !== null) return fromJson(type(), value, name);
  switch (kind) {
    case "bool":
      if (typeof value === "boolean") return value;
      throw invalid(name, value, "true or false");
    case "secret":
      if (typeof value === "string") return value;
      throw new WireError(`${name} must be a string`);
    case "string":
      if (typeof value === "string") return Buffer.from(value).toString();
      throw invalid(name, value, "a string");
    case "bytes":
      return bytesOf(name, value);
    case "enum":
      if (typeof value === "number" && (value | 0) === value) return value;
      if (typeof value === "string" && names.includes(value)) return names.indexOf(value);
      throw invalid(name, value, `one of ${names.join(", ")}`);
    default:
      return integerOf(field, value);
  }
}

/** Accepts both base64 alphabets, optional padding, and the line breaks that the `base64` command inserts. */
function bytesOf(name: string, value: unknown): Buffer {
  if (typeof value === "string") {
    const text = value.replace(/[\r\n]/g, "");
    const hasWholeBytes = text.endsWith("=") ? text.length % 4 === 0 : text.length % 4 !== 1;
    if (hasWholeBytes && BASE64.test(text)) return Buffer.from(text, "base64");
  }
  throw invalid(name, value, "base64");
}

function integerOf({ kind, name }: Field, value: unknown): Id {
  const isSigned = kind === "int64" || kind === "signedId";
  const isId = kind === "signedId" || kind === "unsignedId";
  const bits = kind === "uint32" ? 32 : 64;
  if (Number.isSafeInteger(value) || (typeof value === "string" && INTEGER.test(value))) {
    const whole = BigInt(value as number | string);
    const truncated = isSigned ? BigInt.asIntN(bits, whole) : BigInt.asUintN(bits, whole);
    if (truncated === whole) return isId ? toId(whole) : Number(whole);
  }
  throw invalid(name, value, `a whole number of ${bits} bits${isSigned ? "" : ", not below 0"}`);
}

function invalid(name: string, value: unknown, wanted: string): WireError {
  return new WireError(`${name} is ${JSON.stringify(value).slice(0, 60)}, but must be ${wanted}`);
}
