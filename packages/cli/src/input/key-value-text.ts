import type { KeyValue } from "@raftkv/client";
import { encodedBytes } from "./byte-text.js";
import type { Encoding } from "./byte-text.js";
import { bytesFields } from "../output/output.js";

export type FoundKey = KeyValue<Uint8Array>;

export function keyValueJson({ createRevision, key, lease, modRevision, value, version }: FoundKey) {
  return {
    ...bytesFields("key", key),
    ...bytesFields("value", value),
    createRevision,
    modRevision,
    version,
    lease,
  };
}

export interface Encodings {
  readonly keyEncoding: Encoding;
  readonly valueEncoding: Encoding;
}

/** Joins the fields with tabs and appends a newline. Tabs and newlines inside a field are not escaped. */
export function lineOf(...fields: readonly (string | Uint8Array)[]): Buffer {
  const parts: (string | Uint8Array)[] = fields.flatMap((field, index) =>
    index === 0 ? [field] : ["\t", field],
  );
  return Buffer.concat([...parts, "\n"].map((part) => Buffer.from(part as Uint8Array)));
}

export function keyValueLine({ key, value }: FoundKey, { keyEncoding, valueEncoding }: Encodings): Buffer {
  return lineOf(encodedBytes(key, keyEncoding), encodedBytes(value, valueEncoding));
}
