import { request } from "node:http";
import { startWebServer } from "./web-server.js";

/** Starts a proxy that serves the node below /tools/kv/, and returns its port. */
export function startProxy(endpoint: string, keepsHost: boolean): Promise<number> {
  return startWebServer((incoming, response) => {
    const { headers, method, url = "" } = incoming;
    if (!url.startsWith("/tools/kv/")) return void response.writeHead(404).end();
    const options = { method, agent: false, headers: keepsHost ? headers : { ...headers, host: endpoint } };
    const outgoing = request(`http://${endpoint}${url.slice("/tools/kv".length)}`, options, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode ?? 502, reply.headers)),
    );
    return void incoming.pipe(outgoing.on("error", () => response.destroy()));
  });
}
