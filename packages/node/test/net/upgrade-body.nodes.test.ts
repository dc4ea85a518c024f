import { once } from "node:events";
import { connect } from "node:net";
import { PATIENCE_MS, metricOf } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { CLIENT_PATH } from "@raftkv/protocol";
import { PEER_PATH } from "@raftkv/protocol/peer";
import { expect } from "chai";

const HANDSHAKE = [
  "host: raftkv",
  "connection: upgrade",
  "upgrade: websocket",
  "sec-websocket-version: 13",
  `sec-websocket-key: ${Buffer.alloc(16).toString("base64")}`,
];

/** Each case has the header that announces a body, and the part of the body that is sent. */
const BODIES = {
  "that comes with it": ["content-length: 4", "body"],
  "of which half has come": ["content-length: 4", "bo"],
  "that never comes": ["content-length: 1000000", ""],
  "in chunks": ["transfer-encoding: chunked", "2\r\nbo\r\n"],
} as const;

describe("a WebSocket upgrade request (C7)", () => {
  let nodes: LocalNodes;

  before(async () => {
    nodes = await startCluster({ nodes: 1 });
  });
  after(() => nodes.close());

  for (const [address, path, refused] of [
    ["listenClient", CLIENT_PATH, "raftkv_connections_refused_total"],
    ["listenPeer", PEER_PATH, "raftkv_peer_connections_refused_total"],
  ] as const) {
    /** Returns the response's status line. After a refusal, it also waits for the node to close the connection. */
    const answerTo = async (header: string, body: string): Promise<string> => {
      const socket = connect(nodes.option("n1")[address]);
      const signal = AbortSignal.timeout(PATIENCE_MS);
      try {
        socket.write([`GET ${path} HTTP/1.1`, ...HANDSHAKE, header, "", body].join("\r\n"));
        const [status = ""] = String((await once(socket, "data", { signal }))[0]).split("\r\n");
        if (!status.includes(" 101 ")) await once(socket, "close", { signal });
        return status;
      } finally {
        socket.destroy();
      }
    };
    const refusals = (): Promise<number> => metricOf(nodes.endpoint("n1"), refused);

    for (const [which, [header, body]] of Object.entries(BODIES)) {
      it(`to ${path} with a body ${which} is refused and counted`, async () => {
        const before = await refusals();
        expect(await answerTo(header, body)).to.equal("HTTP/1.1 400 Upgrade With A Body");
        expect((await refusals()) - before).to.equal(1);
      });
    }

    it(`to ${path} with content-length: 0, which some proxies add, is accepted`, async () => {
      expect(await answerTo("content-length: 0", "")).to.equal("HTTP/1.1 101 Switching Protocols");
    });
  }
});
