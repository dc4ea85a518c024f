import type { RaftKvError } from "@raftkv/client";
import { textOf } from "../output/output.js";

/** A key that is refused for its length must not fill the screen. */
const SHOWN_MAX = 200;

/** Shows a key or a name in a message: text in quotes, and other bytes in hex. */
export function quoted(bytes: Uint8Array): string {
  const text = textOf(bytes);
  const whole = text ?? Buffer.from(bytes).toString("hex");
  const shown = whole.length > SHOWN_MAX ? `${whole.slice(0, SHOWN_MAX)}…` : whole;
  return text === null ? `0x${shown}` : JSON.stringify(shown);
}

/** Puts the item that an import has failed on before the error's message. The error keeps its class and its code. */
export function naming<E>(item: string, error: E): E {
  if (error instanceof Error) error.message = `${item}: ${error.message}`;
  return error;
}

/** The client library is not loaded for a wrong command line, so its errors are known by name. */
export function isRefusal(error: unknown): error is RaftKvError {
  return error instanceof Error && error.name === "RaftKvError";
}
