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

/** Sends a request for the stream "log". A POST appends "x". */
async function send(port: number, method: string, moreHeaders: Record<string, string> = {}, query = "") {
  const headers = { "content-type": "text/plain", ...moreHeaders };
  const sent = request({ host: "127.0.0.1", port, method, headers, path: `/v1/stream/log${query}` });
  sent.end(method === "POST" ? "x" : "");
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  return response;
}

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
    const created = await send(port, "PUT");
    expect(created.statusCode).to.equal(201);
    expect(created.headers["keep-alive"]).to.equal("timeout=75");

    const statusOfPost = async (headers: Record<string, string>) =>
      (await send(port, "POST", headers)).statusCode;
    expect(await statusOfPost({ host: `localhost:${port}` })).to.equal(204);
    expect(await statusOfPost({ host: `app.test:${port}` })).to.equal(204);
    expect(await statusOfPost({ origin: "https://app.test" })).to.equal(204);
    expect(await statusOfPost({ origin: "https://other.test" })).to.equal(403);
    const rebound = { host: `rebound.test:${port}`, origin: `http://rebound.test:${port}` };
    expect(await statusOfPost(rebound)).to.equal(403);
    const refused = await send(port, "GET", { host: rebound.host });
    expect(refused.statusCode).to.equal(403);
    expect(await text(refused)).to.include(`--origins ${rebound.origin}`);

    const onSamePort = await raftkv(args, { env });
    expect(onSamePort.code).to.equal(69);
    expect(onSamePort.err).to.contain("LISTEN_FAILED");

    // SIGTERM ends a live read, which has received the "x" of the three accepted posts.
    const live = await send(port, "GET", {}, "?offset=-1&live=sse");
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
