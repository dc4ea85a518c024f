import { AUTH_NAME_BYTES_MAX, PASSWORD_BYTES_MAX, RaftKvError } from "@raftkv/protocol";
import { invalid } from "../base/invalid.js";
import { toBytes } from "../base/bytes.js";
import type { Bytes } from "../base/bytes.js";

/** A password, or a function that is called whenever the password is needed, which allows rotating it. */
export type Password = Bytes | (() => Bytes | Promise<Bytes>);

/** The password is kept in a closure, so that neither `inspect` nor `JSON.stringify` reveals it. */
export interface Credentials {
  readonly user: string;
  /** Whether a refused password may be followed by another. */
  readonly mayChange?: boolean;
  /** @throws {RaftKvError} LOGIN_FAILED if the caller's function threw or returned no valid password. */
  password(): Promise<Uint8Array>;
}

export function toCredentials(user: string | undefined, password: Password | undefined): Credentials | null {
  if (user === undefined && password === undefined) return null;
  if (user === undefined || password === undefined) {
    const message = "user and password must be given together; a certificate login needs neither";
    throw invalid(message);
  }
  if (typeof password === "function")
    return { user: toName("user", user), mayChange: true, password: () => ask(password) };
  const bytes = toPassword(password);
  return { user: toName("user", user), password: () => Promise.resolve(bytes) };
}

async function ask(password: () => Bytes | Promise<Bytes>): Promise<Uint8Array> {
  try {
    return toPassword(await password());
  } catch (cause) {
    throw new RaftKvError("LOGIN_FAILED", "the password function threw or returned no valid password", {
      cause,
    });
  }
}

export function toPassword(password: unknown): Uint8Array {
  const bytes = toBytes("password", password);
  // An empty password usually comes from an unset variable, so it is rejected.
  if (bytes.length > 0 && bytes.length <= PASSWORD_BYTES_MAX) return Uint8Array.from(bytes);
  throw invalid(`a password has 1 to ${PASSWORD_BYTES_MAX} bytes`);
}

export function toName(what: "user" | "role", name: unknown): string {
  if (typeof name === "string" && name !== "" && toBytes(what, name).length <= AUTH_NAME_BYTES_MAX)
    return name;
  const message = `the name of a ${what} is a text of 1 to ${AUTH_NAME_BYTES_MAX} bytes`;
  throw invalid(message);
}
