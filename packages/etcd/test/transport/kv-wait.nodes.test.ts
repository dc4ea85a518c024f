import { connect, constants } from "node:http2";
import { text } from "node:stream/consumers";
import { closeWithTest, metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { etcdApi } from "../../dist/etcd-api.js";

const untilWaiting = (endpoint: string, count: number) =>
  until(`${count} requests wait`, async () => (await metricOf(endpoint, "raftkv_watches")) === count);

describe("/kv with wait, over HTTP/2", () => {
  it("counts the requests of one HTTP/2 connection against the limit on watches alone (C7)", async () => {
    const settings = { maxConnectionWatches: 3, maxInflightRequests: 2 };
    const nodes = await startCluster({ nodes: 1, settings, parts: { protocols: [etcdApi] } });
    const endpoint = nodes.endpoint("n1");
    const session = connect(`http://${endpoint}`);
    closeWithTest({ close: () => session.destroy() });
    const wait = () => session.request({ ":path": "/kv/key?wait=10m" });
    const streams = [];
    for (let count = 1; count <= 3; count += 1) {
      streams.push(wait());
      await untilWaiting(endpoint, count);
    }
    expect(await text(wait())).to.include("3 watches are open");
    streams.pop()?.close(constants.NGHTTP2_CANCEL);
    await untilWaiting(endpoint, 2);
    await (await nodes.connect()).put("key", "new");
    for (const stream of streams) expect(await text(stream)).to.equal("new");
  });
});
