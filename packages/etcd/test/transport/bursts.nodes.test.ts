import { once } from "node:events";
import { connect } from "node:http2";
import type { ClientHttp2Session } from "node:http2";
import { KV, Lease } from "@raftkv/etcd";
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { call } from "./support/node-http2.js";
import { ServedNode } from "./support/served-node.js";

describe("a burst of gRPC requests that exceeds the node's memory (E5)", () => {
  let node: ServedNode;
  let session: ClientHttp2Session;

  beforeEach(async () => {
    node = await ServedNode.start({ maxPartialBytes: "16MiB" });
    session = connect(`http://${node.endpoint}`, { maxSessionMemory: 1_000 }).on("error", () => undefined);
    await once(session, "remoteSettings");
  });
  afterEach(async () => {
    session.destroy();
    await node.nodes.close();
    expect(node.bugs).to.deep.equal([]);
  });

  // A request fits one frame, fits the usual window, or exceeds it.
  for (const bytes of [12_000, 16_384, 40_000]) {
    it(`is slowed and completed beside renewals, with values of ${bytes} bytes @long`, async () => {
      const usualWindow = session.remoteSettings.initialWindowSize as number;
      // On a busy machine the client looks distant, and its long messages may earn it a wide window.
      const hasWindow = (): boolean => (session.remoteSettings.initialWindowSize ?? 0) >= usualWindow;
      void call(session, KV.Compact, {});
      const { connection } = await node.nextOpen();
      connection.setFull(true);
      const request = { success: [{ request_put: { value: Buffer.alloc(bytes) } }] };
      const burst = Array.from({ length: Math.ceil(20e6 / bytes) }, () => call(session, KV.Txn, request));
      await until("the node slows or cuts the client", () => session.destroyed || !hasWindow());
      expect(session.destroyed, "the connection is cut").to.equal(false);
      expect(await call(session, Lease.LeaseKeepAlive, { ID: 7 })).to.include({ code: 0 });
      connection.setFull(false);
      expect((await Promise.all(burst)).filter(({ code }) => code !== 0)).to.have.length(0);
      await until("the window is back", hasWindow);
    });
  }
});
