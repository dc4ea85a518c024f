import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";

const tagOf = ({ revision }: { readonly revision: number }) => ({ "if-none-match": `"${revision}"` });

const untilWaiting = (cluster: SimulatedCluster, name: string, count: number) =>
  until(`${count} requests wait`, async () => (await cluster.metric(name, "raftkv_watches")) === count);

/** Sends a request, and adds the virtual time that it took to the answer. */
async function timed(cluster: SimulatedCluster, name: string, line: string, headers = {}) {
  const startMs = cluster.world.nowMs;
  const page = await cluster.request(name, line, headers);
  return { ...page, tookMs: cluster.world.nowMs - startMs };
}

describe("/kv with wait", () => {
  it("misses no change that comes at about the same time as the request", () =>
    simulate({}, async (cluster) => {
      const [client, random] = [await cluster.connect(), cluster.world.random.fork()];
      let written = await client.put("key", "0");
      for (let count = 1; count <= 30; count += 1) {
        const [name, headers] = [random.pick(cluster.names), tagOf(written)];
        const answer = pause(random.below(8)).then(() =>
          cluster.request(name, "GET /kv/key?wait=1m", headers),
        );
        await pause(random.below(8));
        written = await client.put("key", String(count));
        expect(await answer).to.deep.equal({ status: 200, text: String(count) });
      }
    }));

  it("answers 304 once the time is over, whatever is written elsewhere, and closes its watch", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const client = await cluster.connect();
      const answer = timed(cluster, "n1", "GET /kv/key?wait=90", tagOf(await client.put("key", "")));
      await untilWaiting(cluster, "n1", 1);
      await client.put("key2", "");
      expect((await answer).status).to.equal(304);
      expect((await answer).tookMs).to.be.closeTo(90_000, 100);
      await untilWaiting(cluster, "n1", 0);
    }));

  it("waits for a key that is missing, and reports a deletion without letting a loop spin", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const client = await cluster.connect();
      const ask = (headers: object) => timed(cluster, "n1", "GET /kv/key?wait=30s", headers);
      const creations = [{}, { "if-none-match": '""' }, { "if-none-match": '"0"' }].map(ask);
      await pause(20_000);
      const tag = tagOf(await client.put("key", "new"));
      for (const answer of creations) expect(await answer).to.include({ status: 200, text: "new" });

      const deletion = ask(tag);
      await untilWaiting(cluster, "n1", 1);
      await client.delete("key");
      expect((await deletion).status).to.equal(404);
      expect((await deletion).tookMs).to.be.below(1_000);
      const [withOldTag, withoutTag] = [await ask(tag), await ask({})];
      expect([withOldTag.status, withoutTag.status]).to.deep.equal([404, 404]);
      expect(withOldTag.tookMs).to.be.closeTo(1_000, 100);
      expect(withoutTag.tookMs).to.be.closeTo(30_000, 100);
    }));

  it("wakes a list at every member when a key on a later page is deleted", () =>
    simulate({}, async (cluster) => {
      const client = await cluster.connect();
      await client.put("app/b", "");
      const { revision } = await client.put("app/a", "");
      const headers = { "if-none-match": `W/"2-${revision}"` };
      const answers = cluster.names.map((name) =>
        cluster.request(name, "GET /kv/app/?prefix&limit=1&wait=1m", headers),
      );
      for (const name of cluster.names) await untilWaiting(cluster, name, 1);
      await client.delete("app/b");
      for (const answer of answers) expect(JSON.parse((await answer).text)).to.include({ next: null });
    }));

  it("goes on waiting through an election", () =>
    simulate({}, async (cluster, leader) => {
      const client = await cluster.connect({ timeoutMs: 30_000 });
      const name = cluster.names.find((other) => other !== leader.name) as string;
      const answer = cluster.request(name, "GET /kv/key?wait=5m", tagOf(await client.put("key", "old")));
      await untilWaiting(cluster, name, 1);
      cluster.kill(leader.name);
      await pause(20_000);
      await client.put("key", "new");
      expect(await answer).to.deep.equal({ status: 200, text: "new" });
    }));

  for (const role of ["leader", "follower"])
    it(`sends its clients away from a ${role} that is cut off, unless they accept stale values`, () =>
      simulate({}, async (cluster, leader) => {
        const client = await cluster.connect();
        const name = cluster.names.find((one) => (one === leader.name) === (role === "leader")) as string;
        const tag = tagOf(await client.put("key", "old"));
        await pause(10_000);
        const stale = "consistency=serializable";
        const strict = timed(cluster, name, "GET /kv/key?wait=5m", tag);
        const patient = cluster.request(name, `GET /kv/key?wait=5m&${stale}`, tag);
        await untilWaiting(cluster, name, 2);
        const others = cluster.names.filter((other) => other !== name);
        const mends = others.flatMap((other) => [cluster.cut(other, name), cluster.cut(name, other)]);
        expect((await strict).status).to.equal(503);
        expect((await strict).tookMs).to.be.below(15_000);

        await cluster.request(others[0] as string, "PUT /kv/key", {}, "new");
        expect(await cluster.request(name, `GET /kv/key?${stale}`)).to.include({ text: "old" });
        expect((await cluster.request(name, `GET /kv/?prefix&${stale}`)).text).to.include('"old"');
        for (const mend of mends) mend();
        expect(await patient).to.deep.equal({ status: 200, text: "new" });
      }));

  it("answers 503 when its node stops", () =>
    simulate({}, async (cluster) => {
      const answer = cluster.request("n1", "GET /kv/key?wait=5m");
      await untilWaiting(cluster, "n1", 1);
      await cluster.stop("n1");
      expect((await answer).status).to.equal(503);
    }));

  it("ends when the permission to read is lost (A2)", () =>
    simulate({ nodes: 1, settings: { authWithoutPeerTls: true } }, async (cluster) => {
      const answer = timed(cluster, "n1", "GET /kv/key?wait=5m");
      await untilWaiting(cluster, "n1", 1);
      const { auth } = await cluster.connect();
      await auth.addUser("root", "a long password");
      await auth.grant("root", "root");
      await auth.enable();
      expect((await answer).status).to.equal(401);
      expect((await answer).tookMs).to.be.below(10_000);
    }));
});

describe("--kv-api off", () => {
  it("refuses every request to /kv", () =>
    simulate({ nodes: 1, settings: { kvApi: "off" } }, async (cluster) => {
      const client = await cluster.connect();
      await client.put("key", "kept");
      for (const line of ["GET /kv/key", "GET /kv/?prefix", "PUT /kv/key", "DELETE /kv/key"]) {
        const { status, text } = await cluster.request("n1", line);
        expect([status, JSON.parse(text).code], line).to.deep.equal([403, "ROUTE_CLOSED"]);
      }
      expect((await client.get("key"))?.text()).to.equal("kept");
    }));
});
