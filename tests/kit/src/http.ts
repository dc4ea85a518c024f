import { get } from "node:http";

const ANSWER_MS_MAX = 10_000;

/**
 * Asks a node for `path`. Tests ask many times a second while they wait, and `fetch` needs several times the processor time.
 * @throws there is no whole answer within the limit.
 */
export function httpGet(
  endpoint: string,
  path: string,
  limitMs = ANSWER_MS_MAX,
): Promise<{ readonly ok: boolean; readonly body: string }> {
  return new Promise((resolve, reject) => {
    // A connection that is kept for the next question may be closed by the node just when it is used again.
    const options = { agent: false, signal: AbortSignal.timeout(limitMs) };
    get(`http://${endpoint}${path}`, options, (response) => {
      let body = "";
      response.setEncoding("utf8").on("data", (text: string) => (body += text));
      response.on("end", () => resolve({ ok: response.statusCode === 200, body })).on("error", reject);
    }).on("error", reject);
  });
}
