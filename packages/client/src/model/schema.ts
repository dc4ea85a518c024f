// Converts between JSON text and values that a schema has checked.
import { TextDecoder } from "node:util";
import { RaftKvError } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import { asBuffer } from "../base/key-value-forms.js";
import { lossIn } from "./json-losses.js";

/** One reason why a schema has rejected a value. */
export interface SchemaIssue {
  /** What is wrong. */
  readonly message: string;
  /** The fields that lead to the wrong part of the value. */
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** What a schema returns: the checked value, or the reasons for rejecting it. */
export type SchemaResult<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] };

/** A synchronous validator that follows version 1 of Standard Schema, as those of Zod, Valibot and ArkType do. */
export interface Schema<Input = unknown, Output = Input> {
  /** The property that Standard Schema defines. Your schema library provides it. */
  readonly "~standard": {
    readonly version: 1;
    /** Checks a value. A promise is refused with INVALID_ARGUMENT. */
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

const ISSUES_SHOWN = 3;
/** The decoder drops a leading byte order mark, which a value has if it came from a file that Windows saved. */
const UTF8 = new TextDecoder("utf-8", { fatal: true });

/** Checks the option `schema`, and returns null if it is absent. @throws {RaftKvError} INVALID_ARGUMENT. */
export function toSchema<Input, Output>(
  given: Schema<Input, Output> | null | undefined,
): Schema<Input, Output> | null {
  if (given === undefined || given === null) return null;
  if (typeof (given as Partial<Schema>)["~standard"]?.validate === "function") return given;
  throw invalid("schema must be a Standard Schema, such as one of Zod 3.24 or later");
}

/**
 * Returns the JSON text of a value. The schema checks the value as a reader will parse it, so that a value which JSON
 * changes, such as a Date, cannot be stored and then fail every read.
 * @throws {RaftKvError} INVALID_VALUE.
 */
export function encodeJson(value: unknown, schema: Schema<unknown, unknown> | null): string {
  let text: string | undefined;
  try {
    text = JSON.stringify(value) as string | undefined;
  } catch (cause) {
    throw new RaftKvError("INVALID_VALUE", `the value has no JSON form: ${(cause as Error).message}`, {
      cause,
    });
  }
  if (text === undefined)
    throw new RaftKvError("INVALID_VALUE", `a value of type ${typeof value} has no JSON form`);
  // What `toJSON` loses shows in the text as null or as an empty object.
  const loss = lossIn(value, text.includes("null") || text.includes("{}"));
  if (loss !== null)
    throw new RaftKvError(
      "INVALID_VALUE",
      `JSON would not keep the value, because ${loss}: convert that first`,
    );
  if (schema !== null) validate(JSON.parse(text), schema, "the value");
  return text;
}

/** @param subject names the value in an error's message. @throws {RaftKvError} INVALID_VALUE. */
export function decodeJson<Output>(
  bytes: Uint8Array,
  schema: Schema<unknown, Output> | null,
  subject = "the value",
): Output {
  let value: unknown;
  try {
    value = JSON.parse(UTF8.decode(asBuffer(bytes)));
  } catch {
    // The parser's message quotes the value, which may be a secret, so it is not passed on.
    throw new RaftKvError("INVALID_VALUE", `${subject} is not JSON in UTF-8`);
  }
  return schema === null ? (value as Output) : validate(value, schema, subject);
}

function validate<Output>(value: unknown, schema: Schema<unknown, Output>, subject: string): Output {
  const result = schema["~standard"].validate(value);
  if ("then" in result) {
    result.then(undefined, () => {});
    throw invalid("the schema must validate synchronously");
  }
  if (!result.issues) return result.value;
  const shown = result.issues.slice(0, ISSUES_SHOWN).map(describeIssue).join("; ");
  throw new RaftKvError("INVALID_VALUE", `${subject} does not match the schema: ${shown}`, {
    cause: result.issues,
  });
}

function describeIssue({ message, path = [] }: SchemaIssue): string {
  const names = Array.from(path, (part) => String(typeof part === "object" ? part.key : part));
  return names.length === 0 ? message : `${names.join(".")}: ${message}`;
}
