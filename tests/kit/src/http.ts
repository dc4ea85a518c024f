import { get } from "node:http";
import { PATIENCE_MS } from "./timings.js";

/**
 * Sends a GET request to a node. Tests poll many times a second, and `fetch` costs several times as much CPU.
 * @throws the complete response does not arrive within the limit.
 */
export function httpGet(
  endpoint: string,
  path: string,
  limitMs = PATIENCE_MS,
): Promise<{ readonly ok: boolean; readonly body: string }> {
  return new Promise((resolve, reject) => {
    // The node might close a kept-alive connection just as it is reused.
    const options = { agent: false, signal: AbortSignal.timeout(limitMs) };
    get(`http://${endpoint}${path}`, options, (response) => {
      let body = "";
      response.setEncoding("utf8").on("data", (text: string) => (body += text));
      response.on("end", () => resolve({ ok: response.statusCode === 200, body })).on("error", reject);
    }).on("error", reject);
  });
}
