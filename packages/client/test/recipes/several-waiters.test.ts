import type { Client, Watch } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import { fakeCluster } from "../support/fake-cluster.js";
import type { FakeState } from "../support/fake-state.js";
import { refusal } from "../support/fake-node.js";
import { holdBack } from "../support/held-requests.js";
import { failure, withFakeNodes } from "../support/help.js";

/** Reads a watch in the background, and returns the list to which it adds the revision of each event. */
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
  withFakeNodes();

  async function watches(client: Client, keys: readonly string[]): Promise<Watch<string>[]> {
    const all = keys.map((key) => client.watch(key));
    await Promise.all(all.map(({ started }) => started));
    return all;
  }

  it("all resume after their connection breaks, each at its own revision", async () => {
    const { state, leader, connect } = await fakeCluster();
    const seen = (await watches(await connect(), ["a", "b", "c"])).map(revisionsOf);
    state.put("b", "1");
    await until("one is further than the others", () => seen.flat().length === 1);
    leader.cut();
    for (const key of ["a", "b", "c"]) state.put(key, "2");
    await until("each has seen its own", () => seen.flat().length >= 4);
    expect(seen).to.deep.equal([[2], [1, 3], [4]]);
  });

  it("continue when another watch of the same key is closed", async () => {
    const { state, connect } = await fakeCluster();
    const all = await watches(await connect(), ["a", "a", "a"]);
    const seen = all.map(revisionsOf);
    all[1]!.close();
    await until("the node has heard of it", () => state.watchers.length === 2);
    state.put("a", "1");
    await until("the others have seen it", () => seen.flat().length === 2);
    expect(seen).to.deep.equal([[1], [], [1]]);
  });

  it("are not blocked by a watch that nobody reads, which misses no event either", async () => {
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

describe("several waiters for one lock or election", () => {
  withFakeNodes();

  const watched = ({ watchers }: FakeState): string[] =>
    watchers.map(({ request }) => Buffer.from(request.range.start).toString());

  it("the last waiter keeps waiting for the holder when the waiter before it aborts", async () => {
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

  it("the waiter whose key was created first gets the lock, even if another's lease is older", async () => {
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

  it("observe() yields no candidate that is only waiting, or that aborts before it leads", async () => {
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

describe("concurrent calls", () => {
  withFakeNodes();

  it("are all aborted by a shared signal, even after one of them has finished", async () => {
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

  it("share one new session after each is refused with SESSION_EXPIRED (F3)", async () => {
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

  it("all fail with the node's error if their session cannot be opened", async () => {
    const { leader, connect } = await fakeCluster();
    const client = await connect();
    leader.script = (request) => refusal(request, "INVALID_ARGUMENT", { retryable: false });
    await Promise.all(["a", "b", "c"].map((key) => failure(client.put(key, "1"), "INVALID_ARGUMENT")));
  });
});
