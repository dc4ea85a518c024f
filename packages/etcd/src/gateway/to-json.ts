import { asBuffer } from "@raftkv/base";
import { decode } from "../wire/decode.js";
import { isDefault } from "../wire/encode.js";
import type { Field, Id, MessageType } from "../wire/schema.js";

/** Formats a message like etcd's gateway: bytes in base64, 64-bit integers as strings, enums by name, no defaults. */
export function toJson(type: MessageType<unknown>, message: unknown): string {
  const values = message instanceof Uint8Array ? decode(type, asBuffer(message)) : message;
  let text = "";
  for (const field of type.fields) {
    const value = (values as Readonly<Record<string, unknown>>)[field.name];
    if (value === undefined || value === null) continue;
    let json: string;
    if (field.isList) {
      const elements = value as readonly unknown[];
      if (elements.length === 0) continue;
      json = `[${elements.map((element) => valueOf(field, element)).join(",")}]`;
    } else if (field.isOneOf || !isDefault(field, value)) json = valueOf(field, value);
    else continue;
    text += `${text === "" ? "" : ","}"${field.name}":${json}`;
  }
  return `{${text}}`;
}

function valueOf({ kind, names, type }: Field, value: unknown): string {
  if (type !== null) return toJson(type(), value);
  switch (kind) {
    case "bytes":
      return `"${asBuffer(value as Uint8Array).toString("base64")}"`;
    case "enum":
      return JSON.stringify(names[value as number] ?? value);
    case "bool":
    case "string":
    case "secret":
    case "uint32":
      return JSON.stringify(value);
    default:
      return `"${value as Id}"`;
  }
}
