import type { Client } from "@raftkv/client";
import { HttpError, errorReply, unavailable } from "./errors.js";
import type { Incoming, Reply, Responder } from "./exchange.js";
import type { Settings } from "./options.js";
import { Appends } from "./protocol/append.js";
import { browserHeaders, checkOrigin, preflight } from "./protocol/browsers.js";
import { reconnectInstead } from "./protocol/events.js";
import { create, describe, remove } from "./protocol/lifecycle.js";
import { read } from "./protocol/read.js";
import { parseTarget } from "./protocol/target.js";
import { KEY_PREFIX } from "./store/layout.js";
import { Pages } from "./store/pages.js";
import { Paths } from "./store/paths.js";
import { Sweeper } from "./store/sweeper.js";

const METHODS = ["GET", "HEAD", "PUT", "POST", "DELETE"];
const FORK_HEADERS = ["stream-forked-from", "stream-fork-offset", "stream-fork-sub-offset"];
/** A stalled reader is cut after this many times `idleMs`. */
const STALL_FACTOR = 4;

/** Checks and authorizes each request, and passes it to the code for its method. */
export class Handler implements Responder {
  readonly stallMs: number;
  readonly #settings: Settings;
  readonly #paths: Paths;
  readonly #pages: Pages;
  readonly #appends: Appends;
  readonly #sweeper: Sweeper;

  constructor(client: Client, settings: Settings) {
    const namespacedClient = client.namespace(KEY_PREFIX);
    this.stallMs = STALL_FACTOR * settings.idleMs;
    this.#settings = settings;
    this.#paths = new Paths(namespacedClient);
    this.#pages = new Pages(namespacedClient);
    this.#appends = new Appends(this.#paths);
    this.#sweeper = new Sweeper(namespacedClient);
  }

  async respond(request: Incoming): Promise<Reply> {
    const { body, headers, status } = await this.#route(request).catch((error: unknown) =>
      reconnectInstead(request, errorReply(error)),
    );
    return {
      status,
      headers: { ...browserHeaders(request, this.#settings.origins), ...headers },
      body: request.method === "HEAD" ? null : body,
    };
  }

  get isClosed(): boolean {
    return this.#pages.isClosed;
  }

  async close(): Promise<void> {
    this.#pages.close();
    await Promise.all([this.#sweeper.close(), this.#appends.settled()]);
  }

  async #route(request: Incoming): Promise<Reply> {
    const { authorize, basePath, idleMs, origins } = this.#settings;
    const { method } = request;
    if (method === "OPTIONS") return preflight(request, METHODS);
    // A producer's appends are served even after `close`. The protocol's client drops its messages after a 503, and an
    // append needs neither the live reads nor the sweeper, which are all that `close` ends.
    const isProducer = method === "POST" && request.header("producer-id") !== null;
    if (this.isClosed && !isProducer) throw unavailable("CLOSED");
    if (!METHODS.includes(method)) {
      const allow = [...METHODS, "OPTIONS"].join(", ");
      throw new HttpError(405, "METHOD_NOT_ALLOWED", `the allowed methods are ${allow}`, { allow });
    }
    checkOrigin(request, origins);
    const { path, query } = parseTarget(request.target, basePath);
    const writes = method !== "GET" && method !== "HEAD";
    // A JavaScript caller's function may return a truthy value by mistake, such as an error object.
    const verdict: unknown = await authorize(request.original, { path, writes });
    if (verdict !== true) throw new HttpError(403, "PERMISSION_DENIED", "the request is not authorized");
    if (path.split("/")[0] === "__ds")
      throw new HttpError(501, "NOT_IMPLEMENTED", "subscriptions are not supported");
    if (FORK_HEADERS.some((name) => request.header(name) !== null))
      throw new HttpError(501, "NOT_IMPLEMENTED", "forks are not supported");
    if (method === "PUT") return create(this.#paths, path, request);
    if (method === "POST") return this.#appends.append(path, request);
    if (method === "DELETE") return remove(this.#paths, path);
    if (method === "HEAD") return describe(this.#paths, path);
    return read({ paths: this.#paths, pages: this.#pages, idleMs }, path, query, request);
  }
}
