// A "call" is a request from the console's page to its node. It takes and returns a JSON object. Keys and values are
// "byte strings", which have one character for each byte.
import type { ServerResponse } from "node:http";
import { bodiesOf } from "@raftkv/node";
import type { Limits } from "@raftkv/protocol";
import { Refusal } from "./replies.js";
import type { ConsoleUser, View } from "./console-user.js";

/** JSON spells a control character with six bytes. */
const BYTES_PER_BYTE = 6;
const SMALL_BODY_BYTES = 16 * 1024;
/** A call has a few plain fields. The slack lets `parse` name a field that has the wrong type. */
const SHAPE = { depth: 4, parts: 64 };

/** The kinds of arguments, as the page sends them. A `place` is a prefix or a cursor, and may be empty. */
interface Sent {
  readonly key: string;
  readonly place: string;
  readonly value: string;
  readonly text: string;
  readonly count: number;
}
type Received = Omit<Sent, "key" | "place" | "value"> & Record<"key" | "place" | "value", Buffer>;
type Fields = Readonly<Record<string, keyof Sent>>;
type Given<Takes extends Fields> = { readonly [Name in keyof Takes]: Received[Takes[Name]] };

export interface Call<Takes extends Fields = Fields, Result = unknown> {
  /** An `open` call needs no login, and a `write` is refused while the console is read-only. */
  readonly kind: "open" | "read" | "write";
  readonly takes: Takes;
  run(user: ConsoleUser, given: Given<Takes>): Promise<Result>;
}

export type ArgumentsOf<Of extends Call> = { readonly [Name in keyof Of["takes"]]: Sent[Of["takes"][Name]] };
export type ResultOf<Of extends Call> = Awaited<ReturnType<Of["run"]>>;

/** This function only lets the compiler infer the call's types. */
export function defineCall<const Takes extends Fields, Result>(
  call: Call<Takes, Result>,
): Call<Takes, Result> {
  return call;
}

/** Defines a call that is one linearizable read, which needs only a login. `run` leaves out what the user may not read. */
export function defineRead<const Takes extends Fields, Result>(
  takes: Takes,
  run: (view: View, given: Given<Takes>) => Result | Promise<Result>,
): Call<Takes, Result> {
  return { kind: "read", takes, run: (user, given) => user.read("login", (view) => run(view, given)) };
}

export { byteString } from "@raftkv/protocol";

/** Reads and checks the body of a request. @throws {Refusal} INVALID_ARGUMENT, TOO_LARGE or OVERLOADED. */
export async function argumentsOf(
  { kind, takes }: Call,
  { sender, service }: ConsoleUser,
  response: ServerResponse,
): Promise<Parameters<Call["run"]>[1]> {
  const { limits } = service;
  const dataBytes = kind === "open" ? 0 : 2 * limits.keyBytes + (kind === "write" ? limits.valueBytes : 0);
  const bytes = SMALL_BODY_BYTES + BYTES_PER_BYTE * dataBytes;
  const body = await bodiesOf(service).read(response, sender, { ...SHAPE, bytes });
  if ("code" in body) throw Refusal.of(body);
  const given = body.json as Readonly<Record<string, unknown>>;
  return Object.fromEntries(
    Object.entries(takes).map(([name, type]) => [name, parse(name, type, given[name], limits)]),
  );
}

function parse(name: string, type: keyof Sent, given: unknown, limits: Limits): Received[keyof Sent] {
  const invalid = (why: string): Refusal => new Refusal("INVALID_ARGUMENT", `the ${name} ${why}`);
  if (type === "count") {
    if (Number.isSafeInteger(given) && (given as number) >= 0) return given as number;
    throw invalid("must be a whole number");
  }
  if (typeof given !== "string") throw invalid("must be a string");
  if (type === "text") return given;
  if (/[\u0100-\uffff]/.test(given)) throw invalid("must have one character for each byte");
  if (type === "key" && given === "") throw invalid("must not be empty");
  // The cursor after a key is that key with a zero byte.
  const bytesMax = type === "value" ? limits.valueBytes : limits.keyBytes + (type === "place" ? 1 : 0);
  if (given.length <= bytesMax) return Buffer.from(given, "latin1");
  throw new Refusal("TOO_LARGE", `the ${name} has ${given.length} bytes: the cluster allows ${bytesMax}`);
}
