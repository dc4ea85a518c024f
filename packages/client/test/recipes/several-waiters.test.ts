import type { Client, Watch } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import { fakeCluster } from "../support/fake-cluster.js";
import type { FakeState } from "../support/fake-state.js";
import { refusal } from "../support/fake-node.js";
import { holdBack } from "../support/held-requests.js";
import { cleanUp, failure } from "../support/help.js";

/** The revisions that a watch has given, as they come. */
function revisionsOf(watch: Watch<string>): number[] {
  const revisions: number[] = [];
  const read = async (): Promise<void> => {
    for await (const { revision } of watch) revisions.push(revision);
  };
  // It ends with CLOSED when the test is over.
  read().catch(() => {});
  return revisions;
}

describe("several watches of one client (F6)", () => {
  afterEach(cleanUp);

  async function watches(client: Client, keys: readonly string[]): Promise<Watch<string>[]> {
    const all = keys.map((key) => client.watch(key));
    await Promise.all(all.map(({ started }) => started));
    return all;
  }

  it("all go on when their connection breaks, each from where it was", async () => {
    const { state, leader, connect } = await fakeCluster();
    const seen = (await watches(await connect(), ["a", "b", "c"])).map(revisionsOf);
    state.put("b", "1");
    await until("one is further than the others", () => seen.flat().length === 1);
    leader.cut();
    for (const key of ["a", "b", "c"]) state.put(key, "2");
    await until("each has seen its own", () => seen.flat().length >= 4);
    expect(seen).to.deep.equal([[2], [1, 3], [4]]);
  });

  it("go on when one of them is closed, also one of the same key", async () => {
    const { state, connect } = await fakeCluster();
    const all = await watches(await connect(), ["a", "a", "a"]);
    const seen = all.map(revisionsOf);
    all[1]!.close();
    await until("the node has heard of it", () => state.watchers.length === 2);
    state.put("a", "1");
    await until("the others have seen it", () => seen.flat().length === 2);
    expect(seen).to.deep.equal([[1], [], [1]]);
  });

  it("are not held up by one that nobody reads, which misses nothing either", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const unread = client.watch("a", { maxQueuedBytes: 1 });
    await unread.started;
    const [quick] = (await watches(client, ["a"])).map(revisionsOf);
    for (const revision of [1, 2, 3]) {
      state.put("a", "x");
      await until("the quick one has seen it", () => quick!.length === revision);
    }
    const slow = revisionsOf(unread);
    await until("the slow one has caught up", () => slow.length >= 3);
    expect([quick, slow]).to.deep.equal([
      [1, 2, 3],
      [1, 2, 3],
    ]);
  });
});

describe("several that wait for one lock", () => {
  afterEach(cleanUp);

  const watched = ({ watchers }: FakeState): string[] =>
    watchers.map(({ request }) => Buffer.from(request.range.start).toString());

  it("the last does not get it when the one before it gives up, but waits for the holder", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const held = await client.lock("job");
    const impatient = new AbortController();
    const second = client.lock("job", { signal: impatient.signal }).catch(() => null);
    await until("the second waits", () => state.watchers.length === 1);
    let hasIt = false;
    const third = client.lock("job").then(() => (hasIt = true));
    await until("the third waits", () => state.watchers.length === 2);
    impatient.abort();
    await second;
    await until("the third has moved up", () => hasIt || watched(state).join() === held.key);
    expect(hasIt).to.equal(false);
    await held.release();
    await third;
  });

  it("whoever took its place first has it, also when the other one's lease is older", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const places = holdBack(cluster, Op.txn);
    let hasIt = false;
    const older = client.lock("job").then(() => (hasIt = true));
    await places.arrived(1);
    places.stop();
    const held = await client.lock("job");
    places.serve(1);
    await until("the older one knows where it stands", () => hasIt || cluster.state.watchers.length === 1);
    expect(hasIt).to.equal(false);
    await held.release();
    await older;
  });

  it("an observer is told of no candidate that only stands, or gives up before it leads", async () => {
    const { state, connect } = await fakeCluster();
    const client = await connect();
    const first = client.election("boss");
    await first.campaign("first");
    const leaders = client.election("boss").observe();
    const next = async (): Promise<string | undefined> => (await leaders.next()).value?.text();
    expect(await next()).to.equal("first");
    const impatient = new AbortController();
    const second = client
      .election("boss")
      .campaign("second", { signal: impatient.signal })
      .catch(() => null);
    await until("the second stands", () => state.keys.size === 2);
    const third = client.election("boss").campaign("third");
    await until("the third stands", () => state.keys.size === 3);
    impatient.abort();
    await second;
    await first.proclaim("still first");
    await first.resign();
    await third;
    expect([await next(), await next()]).to.deep.equal(["still first", "third"]);
    await leaders.return();
  });
});

describe("several calls at one time", () => {
  afterEach(cleanUp);

  it("that share a signal are all ended by it, also after one of them is over", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const gets = holdBack(cluster, Op.get);
    const all = new AbortController();
    const calls = ["a", "b", "c"].map((key) =>
      client.get(key, { signal: all.signal }).catch((why: unknown) => why),
    );
    await gets.arrived(3);
    gets.serve(1);
    await calls[0];
    all.abort("enough");
    expect(await Promise.all(calls)).to.deep.equal([null, "enough", "enough"]);
  });

  it("that are refused one after the other for an expired session go on in one new session (F3)", async () => {
    const cluster = await fakeCluster();
    const client = await cluster.connect();
    const puts = holdBack(cluster, Op.put);
    const [first, second] = [client.put("a", "1"), client.put("b", "1")];
    await puts.arrived(2);
    cluster.state.expireSessions();
    puts.stop();
    puts.serve(1);
    await first;
    puts.serve(1);
    await second;
    expect(cluster.state.sessions.size).to.equal(1);
    expect(cluster.state.revision).to.equal(2);
  });

  it("that wait for a session all hear why there is none", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    leader.script = (request) => refusal(request, "INVALID_ARGUMENT", { retryable: false });
    await Promise.all(["a", "b", "c"].map((key) => failure(client.put(key, "1"), "INVALID_ARGUMENT")));
  });
});
