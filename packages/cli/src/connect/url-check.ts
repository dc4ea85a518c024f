import { get as getPlain } from "node:http";
import { get as getSecure } from "node:https";
import { lookupBy, systemLookup } from "@raftkv/client/internal/names";
import type { Context } from "../base/context.js";
import { usageError } from "../base/errors.js";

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

/**
 * Returns a health function for `--check`, which says on standard error whenever its result changes.
 * @param consequence follows the word "fails" in that message.
 */
export function checkOf(
  text: string,
  context: Context,
  consequence = ", so the key is withheld",
): (signal: AbortSignal) => Promise<boolean> {
  // People leave the scheme out, as curl lets them.
  const url = URL.parse(text.includes("://") ? text.trim() : `http://${text.trim()}`);
  if (url === null || !["http:", "https:"].includes(url.protocol) || text.trim().startsWith("/"))
    throw usageError(
      `--check is ${JSON.stringify(text)}, but must be a URL such as http://127.0.0.1:8080/health`,
    );
  const shown = url.origin + url.pathname;
  let lastFault: string | null = null;
  return async (signal) => {
    const fault = await statusOf(url, signal).then(
      (status) => (status >= 200 && status < 400 ? null : `it answers ${status}`),
      (error: NodeJS.ErrnoException) =>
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
