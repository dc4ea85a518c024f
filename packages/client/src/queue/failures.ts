// What a handler throws, and how it is stored.
import { RaftKvError } from "@raftkv/protocol";

const ERROR_CHARACTERS_MAX = 2_000;
const CAUSES_MAX = 8;
const STACK = { frames: 6, characters: 1_000 };
/** A registered symbol is the same in every copy of this library. */
const PERMANENT = Symbol.for("raftkv.PermanentError");

/**
 * A handler throws this if another attempt cannot succeed. The job is then dead at once.
 * @example
 * ```ts
 * import { PermanentError } from "raftkv";
 *
 * client.queue<{ to: string }>("mails").work((job) => {
 *   if (!job.data.to.includes(".")) throw new PermanentError("the address is not valid");
 * });
 * ```
 */
export class PermanentError extends Error {
  /** Always "PermanentError". */
  override name = "PermanentError";

  static {
    Object.defineProperty(this.prototype, PERMANENT, { value: true });
  }
}

export function isPermanent(error: unknown): boolean {
  return PERMANENT in Object(error);
}

/** The error for a done job whose result could not be stored. */
export function lostResult(
  { error, id }: { id: string; error: string | null },
  cause?: unknown,
): RaftKvError {
  const message = `the result of the job ${id} is not kept: ${error ?? "it cannot be stored"}`;
  return new RaftKvError("INVALID_VALUE", message, { cause });
}

/** Describes whatever a handler has thrown, with its causes, in a text that is short enough to store. */
export function errorText(error: unknown): string {
  let text: string;
  try {
    const topMessage = messageOf(error);
    const causes = causesOf(error).filter((cause) => !topMessage.includes(cause));
    // A long message must leave room for its causes.
    const head = causes.length === 0 ? topMessage : shortened(topMessage, ERROR_CHARACTERS_MAX / 2);
    text = [head, ...new Set(causes)].join("; caused by: ");
  } catch {
    text = "the handler threw a value that cannot be printed";
  }
  return shortened(text, ERROR_CHARACTERS_MAX);
}

/** Returns the first frames of an error's stack, without the message that V8 puts before them. */
export function stackOf(error: unknown): string | undefined {
  try {
    const frames = (error as Error).stack?.match(/(?<=^ +)at .*/gm)?.slice(0, STACK.frames);
    return frames === undefined ? undefined : shortened(frames.join("\n"), STACK.characters);
  } catch {
    return undefined;
  }
}

function messageOf(error: unknown): string {
  const { message, name } = Object(error) as Partial<Error>;
  if (error instanceof RaftKvError) return `${error.code}: ${error.message}`;
  if (typeof message === "string") return message || String(name);
  return typeof error === "string" ? error : JSON.stringify(error) || typeof error;
}

/** Follows `cause`, and the `errors` of an AggregateError. Other objects are left out, since they may hold secrets. */
function causesOf(error: unknown): string[] {
  const chain = [error];
  for (let at = 0; at < chain.length && at <= CAUSES_MAX; at += 1) {
    const { cause, errors } = Object(chain[at]) as Partial<AggregateError>;
    for (const next of [cause, ...(Array.isArray(errors) ? (errors as unknown[]).slice(0, CAUSES_MAX) : [])])
      if (typeof next === "string" || typeof (next as Partial<Error> | null)?.message === "string")
        chain.push(next);
  }
  return chain.slice(1, 1 + CAUSES_MAX).map((cause) => {
    const text = messageOf(cause);
    const { code } = Object(cause) as { readonly code?: unknown };
    return typeof code === "string" && !text.includes(code) ? `${code}: ${text}` : text;
  });
}

function shortened(text: string, characters: number): string {
  return text.length > characters ? `${text.slice(0, characters)}…` : text;
}
