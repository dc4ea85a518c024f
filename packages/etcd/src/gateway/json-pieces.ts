import { fieldAt } from "../wire/fields.js";
import type { Field, MessageType } from "../wire/schema.js";
import { toJson } from "./to-json.js";

/** A message whose JSON has begun. */
interface OpenMessage {
  readonly type: MessageType<unknown>;
  /** Counted from the beginning of the first piece. */
  readonly end: number;
  /** The field that was written last. */
  last: Field | null;
}

/**
 * Turns an encoded message into the JSON of `toJson`, piece by piece, so that a large one is never in one turn or one string. A piece
 * ends behind a field, or behind the tag and length of a nested message. Only messages may be repeated, and those stand together.
 */
export class JsonPieces {
  readonly #open: OpenMessage[];
  #bytesBefore = 0;

  constructor(type: MessageType<unknown>, bytes: number) {
    this.#open = [{ type, end: bytes, last: null }];
  }

  /** The texts of all pieces in a row are the JSON. */
  next(piece: Uint8Array): string {
    let text = this.#bytesBefore === 0 && piece.length > 0 ? "{" : "";
    for (let at = 0; at < piece.length;) {
      const message = this.#open.at(-1) as OpenMessage;
      const { end, number, valueAt } = fieldAt(piece, at);
      const field = message.type.byNumber[number] as Field;
      const type = field.type?.() ?? null;
      text += separator(message.last, field);
      if (type === null) text += toJson(message.type, piece.subarray(at, end)).slice(1, -1);
      else {
        if (field !== message.last) text += `"${field.name}":${field.isList ? "[" : ""}`;
        if (end <= piece.length) text += toJson(type, piece.subarray(valueAt, end));
        else {
          text += "{";
          this.#open.push({ type, end: this.#bytesBefore + end, last: null });
        }
      }
      message.last = field;
      at = end <= piece.length ? end : valueAt;
      text += this.#closeAt(this.#bytesBefore + at);
    }
    this.#bytesBefore += piece.length;
    return text;
  }

  #closeAt(place: number): string {
    let text = "";
    while (this.#open.at(-1)?.end === place) text += this.#open.pop()?.last?.isList === true ? "]}" : "}";
    return text;
  }
}

function separator(last: Field | null, next: Field): string {
  if (last === null) return "";
  return last.isList && last !== next ? "]," : ",";
}
