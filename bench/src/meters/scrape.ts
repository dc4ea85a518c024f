import { get } from "node:http";

const LIMIT_MS = 5_000;

/** Returns the body of `http://ADDRESS/PATH`. @throws {Error} the request timed out or the status was not 200. */
export function httpText(address: string, path: string): Promise<string> {
  return new Promise((resolve, reject) => {
    // The connection is not kept alive, because it would remain as an extra client of the server.
    const request = get(`http://${address}${path}`, { agent: false, timeout: LIMIT_MS }, (response) => {
      let text = "";
      response.setEncoding("utf8");
      response.on("data", (part: string) => {
        text += part;
      });
      response.once("error", reject);
      response.once("end", () => {
        if (response.statusCode === 200) resolve(text);
        else reject(new Error(`${address}${path} answered HTTP ${response.statusCode}`));
      });
    });
    request.once("timeout", () => request.destroy(new Error(`${address}${path} did not answer`)));
    request.once("error", reject);
  });
}

/** Returns each Prometheus metric summed over all its label sets. A missing metric counts as 0. */
export async function scrape(address: string, names: readonly string[]): Promise<number[]> {
  const lines = (await httpText(address, "/metrics")).split("\n");
  return names.map((name) => {
    let sum = 0;
    for (const line of lines) {
      if (line.startsWith(name) && /^(?:\{[^}]*\})? /.test(line.slice(name.length))) {
        sum += Number(line.slice(line.lastIndexOf(" ") + 1));
      }
    }
    return sum;
  });
}
