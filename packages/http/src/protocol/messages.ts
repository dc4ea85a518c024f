// A request's body becomes messages, each of which is stored as one record. Messages become a response's body again.
import { HttpError, badRequest, warn } from "../errors.js";
import type { Incoming } from "../exchange.js";
import { mediaType } from "./headers.js";

const [QUOTE, BACKSLASH, COMMA, OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = Buffer.from('"\\,[]{}');
const SPACE = 0x20;
const UTF8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export function isJson(contentType: string): boolean {
  return mediaType(contentType) === "application/json";
}

/** @throws {HttpError} 413 as soon as the body is known to have more than `bytesMax` bytes. */
export async function readBody(request: Incoming, bytesMax: number): Promise<Buffer> {
  const tooLarge = (): HttpError =>
    new HttpError(413, "TOO_LARGE", `a body can have at most ${bytesMax} bytes`);
  if (Number(request.header("content-length")) > bytesMax) throw tooLarge();
  if ((request.header("content-encoding") ?? "identity").toLowerCase() !== "identity")
    throw new HttpError(415, "UNSUPPORTED_ENCODING", "a body must not be compressed");
  const source = request.body();
  if (source === null) {
    // A parsed body cannot be turned back into the bytes that were sent.
    const message =
      "the request's body was already read: mount the streams before body parsers such as express.json()";
    warn("a request for a stream failed", message);
    throw new HttpError(500, "BODY_CONSUMED", message);
  }
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const chunk of source) {
      bytes += chunk.length;
      if (bytes > bytesMax) break;
      chunks.push(chunk);
    }
  } catch {
    throw badRequest("the body is incomplete");
  }
  if (bytes > bytesMax) throw tooLarge();
  return Buffer.concat(chunks);
}

/** In JSON mode, each element of an array is a message. Messages keep their bytes, so large numbers stay exact. */
export function splitMessages(body: Buffer, contentType: string, countMax: number): Uint8Array[] {
  if (body.length === 0) return [];
  if (!isJson(contentType)) return [body];
  try {
    JSON.parse(UTF8.decode(body));
  } catch {
    throw badRequest("the body is not valid JSON in UTF-8");
  }
  const value = trim(body);
  if (value[0] !== OPEN_ARRAY) return [value];
  const messages: Uint8Array[] = [];
  for (const element of elementsOf(value.subarray(1, -1))) {
    if (messages.push(element) > countMax)
      throw new HttpError(413, "TOO_LARGE", `a body can have at most ${countMax} messages`);
  }
  return messages;
}

export function joinMessages(messages: readonly Uint8Array[], contentType: string): Buffer {
  if (!isJson(contentType)) return Buffer.concat(messages);
  const bytes = messages.reduce((sum, { length }) => sum + length, 0) + Math.max(messages.length, 1) + 1;
  const array = Buffer.alloc(bytes, ",");
  let at = 1;
  for (const message of messages) {
    array.set(message, at);
    at += message.length + 1;
  }
  array.write("[");
  array.write("]", bytes - 1);
  return array;
}

/** Splits the inside of a valid JSON array at its outermost commas. */
function* elementsOf(list: Buffer): Generator<Buffer> {
  let [start, depth, isInString] = [0, 0, false];
  for (let at = 0; at < list.length; at += 1) {
    const byte = list[at];
    if (byte === BACKSLASH) at += 1;
    else if (byte === QUOTE) isInString = !isInString;
    else if (isInString) continue;
    else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) depth += 1;
    else if (byte === CLOSE_ARRAY || byte === CLOSE_OBJECT) depth -= 1;
    else if (byte === COMMA && depth === 0) {
      yield trim(list.subarray(start, at));
      start = at + 1;
    }
  }
  const last = trim(list.subarray(start));
  if (last.length > 0) yield last;
}

function trim(json: Buffer): Buffer {
  let [start, end] = [0, json.length];
  while (start < end && (json[start] as number) <= SPACE) start += 1;
  while (start < end && (json[end - 1] as number) <= SPACE) end -= 1;
  return json.subarray(start, end);
}
