import { once } from "node:events";
import { get } from "node:http";
import type { IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { byTier, metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";

const untilWaiting = (endpoint: string, count: number) =>
  until(`${count} requests wait`, async () => (await metricOf(endpoint, "raftkv_watches")) === count);

describe("/kv with wait, over real connections", () => {
  it("holds many requests as one watch each, which nothing but their change touches", async () => {
    const count = byTier(100, 1_000);
    const nodes = await startCluster({ nodes: 1 });
    const [client, endpoint] = [await nodes.connect(), nodes.endpoint("n1")];
    const { revision } = await client.put("app/key", "old");
    const headers = { "if-none-match": `"${revision}", W/"1-${revision}"` };
    const answers = Array.from({ length: count }, async (_, at) => {
      const url = `http://${endpoint}/kv/app/${at % 2 === 0 ? "key?" : "?prefix&"}wait=10m`;
      const [response] = await once(get(url, { agent: false, headers }), "response");
      return text(response as IncomingMessage);
    });
    await untilWaiting(endpoint, count);
    const work = async () => ({
      reads: await metricOf(endpoint, "raftkv_read_seconds_count"),
      events: await metricOf(endpoint, "raftkv_watch_events_total"),
    });
    for (let write = 0; write < 20; write += 1) await client.put("elsewhere", "");
    expect(await work()).to.deep.equal({ reads: count, events: 0 });

    await client.put("app/key", "new");
    expect((await Promise.all(answers)).filter((body) => body.includes("new"))).to.have.length(count);
    expect(await work()).to.deep.equal({ reads: 2 * count, events: count });
    await untilWaiting(endpoint, 0);
  });

  it("closes the watch of a client that hangs up", async () => {
    const endpoint = (await startCluster({ nodes: 1 })).endpoint("n1");
    const request = get(`http://${endpoint}/kv/key?wait=10m`).on("error", () => undefined);
    await untilWaiting(endpoint, 1);
    request.destroy();
    await untilWaiting(endpoint, 0);
  });
});
