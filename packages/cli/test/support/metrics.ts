import { once } from "node:events";
import { get } from "node:http";
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { PATIENCE_MS } from "@raftkv/kit";

/** A node's `/metrics`. The first `fetch` of a process would take a third of a second to compile its parser. */
export async function metricsOf(endpoint: string): Promise<string> {
  const request = get(`http://${endpoint}/metrics`, {
    agent: false,
    signal: AbortSignal.timeout(PATIENCE_MS),
  });
  const [response] = (await once(request, "response")) as [IncomingMessage];
  return text(response);
}
