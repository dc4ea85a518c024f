import { once } from "node:events";
import { get as getPlain } from "node:http";
import { get as getSecure } from "node:https";
import { connect } from "node:net";
import { lookupBy, systemLookup } from "@raftkv/client/internal/names";
import type { Context } from "@raftkv/base/command";
import { usageError } from "@raftkv/base/command";

/** No address is remembered, because another program may answer there once the name is gone. */
const lookup = lookupBy((host) => systemLookup(host, false));

/** Resolves with the status of a GET. Unlike `fetch`, this reaches every port, and sends a URL's user and password. */
function statusOf(url: URL, signal: AbortSignal): Promise<number> {
  return new Promise((resolve, reject) => {
    const get = url.protocol === "https:" ? getSecure : getPlain;
    // Each check opens its own connection, so that it notices a server that accepts no new ones.
    const request = get(url, { agent: false, lookup, signal }, (response) => {
      response.on("error", reject).on("end", () => resolve(response.statusCode ?? 0));
      response.resume();
    });
    request.on("error", reject);
  });
}

/** Resolves once the port has accepted a connection. */
async function accepts({ hostname, port }: URL, signal: AbortSignal): Promise<null> {
  const socket = connect({ host: hostname.replace(/^\[(.*)\]$/, "$1"), port: Number(port), lookup });
  try {
    await once(socket, "connect", { signal });
    return null;
  } finally {
    socket.destroy();
  }
}

async function faultOf(url: URL, signal: AbortSignal): Promise<string | null> {
  if (url.protocol === "tcp:") return accepts(url, signal);
  const status = await statusOf(url, signal);
  return status >= 200 && status < 400 ? null : `it answers ${status}`;
}

type Check = (signal: AbortSignal) => Promise<boolean>;

/**
 * Lets a check that has passed fail `failures - 1` times in a row. A check that takes over `limitMs` is one of those
 * failures, so that limit must be below the caller's own.
 */
export function tolerating(check: Check, failures: number, limitMs: number): Check {
  let failed = failures;
  return async (signal) => {
    const over = new AbortController();
    const timer = setTimeout(() => over.abort(), limitMs);
    signal.addEventListener("abort", () => over.abort());
    failed = (await check(over.signal).finally(() => clearTimeout(timer))) ? 0 : failed + 1;
    return failed < failures;
  };
}

/**
 * Returns a health function for `--check`, which says on standard error whenever its result changes.
 * @param consequence follows the word "fails" in that message.
 */
export function checkOf(text: string, context: Context, consequence = ", so the key is withheld"): Check {
  // People leave the scheme out, as curl lets them.
  const url = URL.parse(text.includes("://") ? text.trim() : `http://${text.trim()}`);
  const isTcp = url?.protocol === "tcp:" && Number(url.port) > 0 && url.pathname.length <= 1;
  if (url === null || !(isTcp || ["http:", "https:"].includes(url.protocol)) || text.trim().startsWith("/"))
    throw usageError(
      `--check is ${JSON.stringify(text)}, but must be a URL such as http://127.0.0.1:8080/health or tcp://127.0.0.1:5432`,
    );
  const shown = `${url.protocol}//${url.host}${url.pathname}`;
  let lastFault: string | null = null;
  return async (signal) => {
    const fault = await faultOf(url, signal).catch((error: NodeJS.ErrnoException) =>
      signal.aborted ? "it does not answer" : (error.code ?? error.message),
    );
    if (fault !== lastFault) {
      const news = fault === null ? "passes" : `fails${consequence}: ${fault}`;
      context.err.write(`the check of ${shown} ${news}\n`);
    }
    lastFault = fault;
    return fault === null;
  };
}
