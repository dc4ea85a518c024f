import { request } from "node:http";
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";

/** One HTTP request on a connection of its own. The first `fetch` of a process costs as much as the start of a cluster. */
export async function ask(
  endpoint: string,
  path: string,
  method = "GET",
): Promise<{ readonly status: number; readonly text: string }> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(`http://${endpoint}${path}`, { method, agent: false }, resolve).on("error", reject).end();
  });
  return { status: response.statusCode ?? 0, text: await text(response) };
}
