import { once } from "node:events";
import { get } from "node:http";
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";

/** A node's `/metrics`. The first `fetch` of a process would take a third of a second to compile its parser. */
export async function metricsOf(endpoint: string): Promise<string> {
  const request = get(`http://${endpoint}/metrics`, { agent: false, signal: AbortSignal.timeout(40_000) });
  const [response] = (await once(request, "response")) as [IncomingMessage];
  return text(response);
}
