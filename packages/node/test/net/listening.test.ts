import { createServer } from "node:http";
import type { IncomingMessage, Server } from "node:http";
import { connect } from "node:net";
import { setImmediate as turn } from "node:timers/promises";
import { closeWithTest, until } from "@raftkv/kit";
import { expect } from "chai";
import { listen } from "../../dist/net/listen.js";
import { divertHttp2 } from "../../dist/net/preface.js";

const BODY_BYTES = 8 * 1024 * 1024;

function server(): Server {
  const made = createServer();
  closeWithTest({ close: () => made.close().closeAllConnections() });
  return made;
}

describe("a node's listener", () => {
  it("does not buffer the large body of a request that nobody reads yet (C7)", async () => {
    const http = server();
    divertHttp2(http, { withinMs: 60_000, onHttp2: () => undefined, onLate: () => undefined });
    const arrived = new Promise<IncomingMessage>((resolve) => http.once("request", resolve));
    const client = connect(await listen(http, { host: "127.0.0.1", port: 0 })).on("error", () => undefined);
    client.write(
      `POST / HTTP/1.1\r\nhost: a\r\ncontent-length: ${BODY_BYTES}\r\n\r\n${" ".repeat(BODY_BYTES)}`,
    );
    const request = await arrived;
    for (let turns = 0; turns < 100; turns += 1) await turn();
    expect(request.readableLength).to.be.below(BODY_BYTES / 16);
    let bytes = 0;
    request.on("data", (chunk: Buffer) => (bytes += chunk.length));
    await until("the whole body has arrived", () => bytes === BODY_BYTES);
    client.destroy();
  });

  it("falls back from [::] to IPv4 if the kernel has no IPv6, but not from [::1]", async () => {
    const http = server();
    const real = http.listen.bind(http);
    const unsupported = Object.assign(new Error("not supported"), { code: "EAFNOSUPPORT" });
    const withoutIpv6 = (port: number, host: string, done: () => void): unknown =>
      host.includes(":") ? http.emit("error", unsupported) : real(port, "127.0.0.1", done);
    Object.assign(http, { listen: withoutIpv6 });
    expect(await listen(http, { host: "::1", port: 0 }).catch(String)).to.include("[::1]");
    expect((await listen(http, { host: "::", port: 0 })).port).to.be.above(0);
  });
});
