import { networkInterfaces } from "node:os";
import { once } from "node:events";
import { request } from "node:http";
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { expect } from "chai";
import { freePorts } from "@raftkv/node";
import { PATIENTLY, raftkv } from "../support/captured.js";
import { oneNode } from "../support/one-node.js";
import { Program, RAFTKV } from "./running.js";

describe("raftkv stream serve", () => {
  const node = oneNode();

  it("serves programs on this machine, but neither a foreign page nor a rebound name, even with --insecure", async function () {
    const addresses = Object.values(networkInterfaces()).flat();
    if (!addresses.some((one) => one?.family === "IPv6")) {
      console.log("skipped: this machine has no IPv6");
      this.skip();
    }
    const [port = 0] = await freePorts(1);
    const env = { RAFTKV_ENDPOINTS: node.endpoint };
    const args = [
      "stream",
      "serve",
      // The command does not count this IPv6 form of 127.0.0.1 as loopback.
      `--listen=[::ffff:127.0.0.1]:${port}`,
      "--insecure",
      "--origins",
      "https://app.test",
      PATIENTLY,
    ];
    const server = new Program([...RAFTKV, ...args], env);
    await server.printed(/serving streams at http:\/\/\S+:\d+\/v1\/stream\//);
    const send = async (
      method: string,
      fields: Record<string, string>,
      query = "",
    ): Promise<IncomingMessage> => {
      const headers = { "content-type": "text/plain", ...fields };
      const sent = request({ host: "127.0.0.1", port, method, headers, path: `/v1/stream/log${query}` });
      return ((await once(sent.end(method === "POST" ? "x" : ""), "response")) as [IncomingMessage])[0];
    };
    const created = await send("PUT", {});
    expect([created.statusCode, created.headers["keep-alive"]]).to.deep.equal([201, "timeout=75"]);
    const rebound = { host: `rebound.test:${port}`, origin: `http://rebound.test:${port}` };
    const statuses = [];
    for (const headers of [
      { host: `localhost:${port}` },
      { host: `app.test:${port}` },
      { origin: "https://app.test" },
      { origin: "https://other.test" },
      rebound,
    ])
      statuses.push((await send("POST", headers)).statusCode);
    expect(statuses).to.deep.equal([204, 204, 204, 403, 403]);
    const refused = await send("GET", { host: rebound.host });
    expect(refused.statusCode).to.equal(403);
    expect(await text(refused)).to.include(`--origins ${rebound.origin}`);

    const second = await raftkv(args, { env });
    expect([second.code, second.err]).to.satisfy(
      ([code, err]: unknown[]) => code === 69 && /LISTEN_FAILED/.test(String(err)),
    );
    const live = await send("GET", {}, "?offset=-1&live=sse");
    server.child.kill("SIGTERM");
    expect(await text(live)).to.include("data:xxx\n");
    expect(await server.ended()).to.equal("SIGTERM");
  });

  it("listens beyond loopback only with --insecure", async () => {
    // Without an endpoint the command could not get as far as listening, even if this check were missing.
    const { code, err } = await raftkv(["stream", "serve", "--listen", "0.0.0.0:4437"]);
    expect(code).to.equal(2);
    expect(err).to.include("--insecure");
  });
});
