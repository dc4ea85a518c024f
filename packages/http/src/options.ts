import type { IncomingMessage } from "node:http";
import { RaftKvError } from "@raftkv/client";

/** The stream that a request names, and whether the request changes that stream. */
export interface StreamAccess {
  /** The decoded path below `basePath`, such as `chat/42`. It has no empty, `.` or `..` segment. */
  readonly path: string;
  /** True for PUT, POST and DELETE. */
  readonly writes: boolean;
}

/** The options of `durableStreams`. */
export interface DurableStreamsOptions<Original = IncomingMessage | Request> {
  /**
   * Returns true, or a promise of it, to allow a request. Any other result gives 403, and an exception gives 500.
   * `request` is the object that `node` or `fetch` was given, or Fastify's request.
   *
   * Anonymous requests reach it too, so check for a user before you compare the path with the user's name. CORS
   * preflights are answered without it.
   */
  authorize(this: void, request: Original, access: StreamAccess): boolean | Promise<boolean>;
  /**
   * The part of the URL's path that precedes a stream's path, including Express's mount path. Defaults to `/`. Under
   * Fastify it must equal the plugin's whole prefix, or the start fails with INVALID_ARGUMENT.
   */
  readonly basePath?: string | undefined;
  /**
   * Other origins whose pages may use the streams, with cookies, such as `https://app.example.com` or
   * `capacitor://localhost`. There are no wildcards. By default there are none.
   */
  readonly origins?: readonly string[] | undefined;
  /**
   * How long a live read stays silent. A long poll then gets 204, and server-sent events get a keep-alive comment.
   * Defaults to 15,000.
   */
  readonly idleMs?: number | undefined;
}

/** The validated options. `basePath` ends with a slash. */
export type Settings = {
  readonly [Name in keyof DurableStreamsOptions]-?: NonNullable<DurableStreamsOptions<unknown>[Name]>;
};

const NAMES = ["authorize", "basePath", "origins", "idleMs"];
const IDLE_MS = 15_000;
const IDLE_MS_MAX = 3_600_000;

/** @throws {RaftKvError} INVALID_ARGUMENT. */
export function toSettings(options: DurableStreamsOptions<unknown>): Settings {
  if (typeof (options as DurableStreamsOptions | undefined)?.authorize !== "function")
    throw invalid("durableStreams() needs the option authorize; to allow every request, pass () => true");
  const unknown = Object.keys(options).find((name) => !NAMES.includes(name));
  if (unknown !== undefined)
    throw invalid(`durableStreams() has no option "${unknown}": it has ${NAMES.join(", ")}`);
  const { authorize, basePath = "/", origins = [], idleMs = IDLE_MS } = options;
  if (typeof basePath !== "string" || !basePath.startsWith("/") || /[^!-~]|[?#]/.test(basePath))
    throw invalid(
      `basePath is ${JSON.stringify(basePath)}: expected the start of a URL's path, as in /streams`,
    );
  if (!Array.isArray(origins)) throw invalid("origins must be an array");
  for (const origin of origins as readonly string[]) {
    if (!isOrigin(origin))
      throw invalid(`${JSON.stringify(origin)} is not an origin: expected the form https://app.example.com`);
  }
  if (!Number.isInteger(idleMs) || idleMs < 1 || idleMs > IDLE_MS_MAX)
    throw invalid(`idleMs is ${String(idleMs)}: expected a whole number from 1 to ${IDLE_MS_MAX}`);
  return { authorize, basePath: basePath.replace(/\/?$/, "/"), origins: [...origins], idleMs };
}

/** `URL.origin` is "null" for the scheme of an app or an extension, although their pages send `capacitor://localhost` or alike. */
function isOrigin(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { host, protocol } = new URL(text);
  return host !== "" && text === `${protocol}//${host}`;
}

function invalid(message: string): RaftKvError {
  return new RaftKvError("INVALID_ARGUMENT", message);
}
