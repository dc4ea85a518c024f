// A request's body becomes messages, each of which is stored as one record. Messages become a response's body again.
import { isUtf8 } from "node:buffer";
import { HttpError, badRequest, warn } from "../errors.js";
import type { Incoming } from "../exchange.js";
import { mediaType } from "./headers.js";
import { scanJson } from "./scan-json.js";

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
  // The chunks are copied, because a body sent byte by byte would otherwise hold an object for each byte.
  let body: Buffer = Buffer.alloc(0);
  let bytes = 0;
  try {
    for await (const chunk of source) {
      const at = bytes;
      bytes += chunk.length;
      if (bytes > bytesMax) break;
      if (bytes > body.length) body = Buffer.concat([body], Math.min(Math.max(bytes, 2 * at), bytesMax));
      body.set(chunk, at);
    }
  } catch {
    throw badRequest("the body is incomplete");
  }
  if (bytes > bytesMax) throw tooLarge();
  return body.subarray(0, bytes);
}

/** In JSON mode, each element of an array is a message. Messages keep their bytes, so large numbers stay exact. */
export function splitMessages(body: Buffer, contentType: string, countMax: number): Uint8Array[] {
  if (body.length === 0) return [];
  if (!isJson(contentType)) return [body];
  const messages: Uint8Array[] = [];
  let count = 0;
  const isValid =
    isUtf8(body) &&
    scanJson(body, (start, end) => {
      if ((count += 1) <= countMax) messages.push(body.subarray(start, end));
    });
  if (!isValid) throw badRequest("the body is not valid JSON in UTF-8");
  if (count > countMax) throw new HttpError(413, "TOO_LARGE", `a body can have at most ${countMax} messages`);
  return messages;
}

/** Concatenates the messages. In JSON mode they form an array, in a buffer that is prefilled with the commas. */
export function joinMessages(messages: readonly Uint8Array[], contentType: string): Buffer {
  if (!isJson(contentType)) return Buffer.concat(messages);
  // The array has "[", and then "," or "]" after each message. An empty array still needs its "]".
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
