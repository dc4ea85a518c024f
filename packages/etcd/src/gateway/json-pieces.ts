import { fieldAt } from "../wire/fields.js";
import type { Field, MessageType } from "../wire/schema.js";
import { toJson } from "./to-json.js";

/** A message whose closing brace has not been written yet. */
interface OpenMessage {
  readonly type: MessageType<unknown>;
  /** The offset at which the message ends, counted from the start of the first piece. */
  readonly end: number;
  /** The field that was written last, or null before the first. */
  last: Field | null;
}

/**
 * Converts an encoded message to the same JSON as `toJson`, piece by piece, so that a large message neither blocks the
 * event loop nor becomes one huge string. Each piece must end after a field, or after the tag and length of a nested
 * message. Only message fields may be repeated, and their elements must be adjacent.
 */
export class JsonPieces {
  readonly #open: OpenMessage[];
  #bytesBefore = 0;

  constructor(type: MessageType<unknown>, bytes: number) {
    this.#open = [{ type, end: bytes, last: null }];
  }

  /** Returns the JSON text for the next piece. Concatenating all the results gives the whole document. */
  next(piece: Uint8Array): string {
    let text = this.#bytesBefore === 0 && piece.length > 0 ? "{" : "";
    for (let at = 0; at < piece.length;) {
      const message = this.#open.at(-1) as OpenMessage;
      const { end, number, valueAt } = fieldAt(piece, at);
      const field = message.type.byNumber[number] as Field;
      const type = field.type?.() ?? null;
      const endsInPiece = end <= piece.length;
      text += separator(message.last, field);
      if (type === null) {
        // A plain field is converted as a message of its own, whose braces are then cut off.
        text += toJson(message.type, piece.subarray(at, end)).slice(1, -1);
      } else {
        if (field !== message.last) text += `"${field.name}":${field.isList ? "[" : ""}`;
        if (endsInPiece) text += toJson(type, piece.subarray(valueAt, end));
        else text += this.#openMessage(type, this.#bytesBefore + end);
      }
      message.last = field;
      at = endsInPiece ? end : valueAt;
      text += this.#closeAt(this.#bytesBefore + at);
    }
    this.#bytesBefore += piece.length;
    return text;
  }

  #openMessage(type: MessageType<unknown>, end: number): string {
    this.#open.push({ type, end, last: null });
    return "{";
  }

  /** Closes the messages that end at this offset, each with the list that its last field may have left open. */
  #closeAt(offset: number): string {
    let text = "";
    while (this.#open.at(-1)?.end === offset) {
      const { last } = this.#open.pop() as OpenMessage;
      text += last?.isList === true ? "]}" : "}";
    }
    return text;
  }
}

function separator(last: Field | null, next: Field): string {
  if (last === null) return "";
  return last.isList && last !== next ? "]," : ",";
}
