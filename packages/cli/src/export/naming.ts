import type { RaftKvError } from "@raftkv/client";
import { textOf } from "../output/output.js";

/** Keys are truncated in messages, so that an oversized key does not flood the terminal. */
const SHOWN_MAX = 200;

/** Formats a key or a name for a message: quoted if it is text, and otherwise in hex. */
export function quoted(bytes: Uint8Array): string {
  const text = textOf(bytes);
  const whole = text ?? Buffer.from(bytes).toString("hex");
  const shown = whole.length > SHOWN_MAX ? `${whole.slice(0, SHOWN_MAX)}…` : whole;
  return text === null ? `0x${shown}` : JSON.stringify(shown);
}

/** Prefixes the error's message with the item that failed to import. The error keeps its class and code. */
export function naming<E>(item: string, error: E): E {
  if (error instanceof Error) error.message = `${item}: ${error.message}`;
  return error;
}

/** Recognizes a client error by name, because `instanceof` would force the client library to load eagerly. */
export function isRefusal(error: unknown): error is RaftKvError {
  return error instanceof Error && error.name === "RaftKvError";
}
