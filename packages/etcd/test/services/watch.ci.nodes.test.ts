import { expect } from "chai";
import { EVENT_TYPE, FILTER_TYPE, KV, Watch } from "@raftkv/etcd";
import type { Init, WatchCreateRequest, WatchResponse } from "@raftkv/etcd";
import { Served, bytes, prefix } from "../support/served.js";

/** The id in a refusal, and in the answer to a progress request. */
const NO_WATCH = -1;

const eventsOf = ({ events }: WatchResponse): string[] =>
  events.map(({ kv, prev_kv, type }) => {
    const before = prev_kv === null ? "" : ` was ${String(prev_kv.value)}`;
    return `${type === EVENT_TYPE.PUT ? "put" : "delete"} ${String(kv?.key)}${before}`;
  });

describe("etcd's Watch service", () => {
  // The tests share one node. `served.put` returns the revision of its write.
  const served = new Served(1, { etcdProgressMs: 100, etcdRequestBytes: "256KiB" });

  function open() {
    const stream = served.client.open(Watch.Watch);
    const next = async (): Promise<WatchResponse> => (await stream.next()) ?? expect.fail("the stream ended");
    const create = (create_request: Init<WatchCreateRequest>): Promise<WatchResponse> => {
      stream.send({ create_request });
      return next();
    };
    return { stream, next, create };
  }

  it("assigns free ids, accepts chosen ones, and keeps the stream open after refusing a watch", async () => {
    const { create, next, stream } = open();
    const key = bytes("id");
    const ANY_ID = 0;
    const LARGE_ID = 2n ** 62n;
    expect(await create({ key, watch_id: 1 })).to.include({ watch_id: 1, cancel_reason: "" });
    expect(await create({ key, watch_id: ANY_ID })).to.include({ watch_id: 0, cancel_reason: "" });
    expect(await create({ key, watch_id: ANY_ID })).to.include({ watch_id: 2, cancel_reason: "" });
    expect(await create({ key, watch_id: LARGE_ID })).to.include({ watch_id: LARGE_ID, cancel_reason: "" });
    expect(await create({ key, watch_id: 1 })).to.include({
      watch_id: NO_WATCH,
      cancel_reason: "mvcc: duplicate watch ID provided on the WatchStream",
    });
    expect(await create({ key, range_end: bytes("a") })).to.include({
      watch_id: NO_WATCH,
      cancel_reason: "mvcc: watcher range is empty",
    });

    // The unknown id 77 gets no answer, and the remaining watch outlives the client's end of the stream.
    for (const watch_id of [77, 0, 1, 2]) stream.send({ cancel_request: { watch_id } });
    for (const watch_id of [0, 1, 2]) expect(await next()).to.include({ watch_id, canceled: true });
    stream.end();
    await served.put("id");
    expect((await next()).watch_id).to.equal(LARGE_ID);
  });

  it("applies filters, returns prev_kv, and waits for a future start_revision", async () => {
    const { create, next } = open();
    const revision = await served.put("f/a", "1");
    await create({
      ...prefix("f/"),
      start_revision: revision + 2,
      prev_kv: true,
      filters: [FILTER_TYPE.NODELETE],
    });
    // The watch reports neither the put, which is before its start, nor the delete, which it filters out.
    await served.put("f/a", "2");
    await served.client.call(KV.DeleteRange, { key: bytes("f/a") });
    await served.put("f/b", "1");
    await served.put("f/b", "2");
    expect([eventsOf(await next()), eventsOf(await next())]).to.deep.equal([["put f/b"], ["put f/b was 1"]]);
  });

  it("starts at the compacted revision, and cancels an earlier watch with compact_revision", async () => {
    await served.put("c");
    const revision = (await served.client.call(KV.DeleteRange, { key: bytes("c") })).header?.revision ?? 0;
    await served.client.call(KV.Compact, { revision });
    const { create, next, stream } = open();
    await create({ key: bytes("c"), start_revision: revision });
    expect(eventsOf(await next())).to.deep.equal(["delete c"]);
    expect(await create({ key: bytes("c"), start_revision: revision - 1 })).to.include({ created: true });
    expect(await next()).to.include({ watch_id: 1, canceled: true, compact_revision: revision });
    // As in etcd, only the first request to cancel it is answered.
    for (const watch_id of [1, 1, 0]) stream.send({ cancel_request: { watch_id } });
    for (const watch_id of [1, 0]) expect(await next()).to.include({ watch_id, canceled: true });
  });

  it("keeps a revision in one response, unless fragments are asked for (E2)", async () => {
    for (let at = 0; at < 5; at += 1) await served.put(`big/${at}`, "x".repeat(150_000));
    const [whole, cut] = [open(), open()];
    await whole.create({ ...prefix("big/"), prev_kv: true });
    await cut.create({ ...prefix("big/"), prev_kv: true, fragment: true });
    await served.client.call(KV.DeleteRange, prefix("big/"));
    expect((await whole.next()).events).to.have.length(5);
    const fragments = [];
    for (let at = 0; at < 5; at += 1) fragments.push(await cut.next());
    expect(fragments.map(({ events }) => events.length)).to.deep.equal([1, 1, 1, 1, 1]);
    expect(fragments.map(({ fragment }) => fragment)).to.deep.equal([true, true, true, true, false]);
  });

  it("sends nothing else between the fragments of a response (E2)", async () => {
    // The revision's events exceed the stream's limit of unread bytes, so sending pauses in the middle of them.
    for (let at = 0; at < 12; at += 1) await served.put(`wide/${at}`, "x".repeat(200_000));
    const { create, next, stream } = open();
    await create({ ...prefix("wide/"), prev_kv: true, fragment: true });
    await served.client.call(KV.DeleteRange, prefix("wide/"));
    stream.send({ create_request: { key: bytes("beside") } });
    const responses = [];
    for (let at = 0; at < 13; at += 1) responses.push(await next());
    const createdAt = responses.findIndex((one) => one.created);
    expect(createdAt, "before or after all 12 fragments").to.be.oneOf([0, 12]);
  });

  describe("with a revision that is too long to hold (C7, E2)", () => {
    const KEYS = 12;
    const fill = async (folder: string): Promise<number> => {
      const first = await served.put(`${folder}small`);
      for (let at = 1; at < KEYS; at += 1) await served.put(`${folder}${at}`, "x".repeat(200_000));
      return first;
    };

    it("sends it whole to each watch of a stream, in order with the revisions around it", async () => {
      const start_revision = await fill("long/");
      const { create, next } = open();
      const { watch_id: live } = await create({ ...prefix("long/"), prev_kv: true });
      const { watch_id: plain } = await create(prefix("long/"));
      await served.client.call(KV.DeleteRange, prefix("long/"));
      const last = await served.put("long/after");
      const late = open();
      await late.create({ ...prefix("long/"), prev_kv: true, start_revision });
      /** Reads until each watch has the last put, and returns how many events each response had for each revision. */
      const countsOf = async (read: typeof next, watches: number) => {
        const counts = new Map<unknown, number[]>();
        for (let done = 0; done < watches;) {
          const { events, watch_id } = await read();
          const revisions = events.map(({ kv }) => Number(kv?.mod_revision));
          const sizes = [...new Set(revisions)].map(
            (one) => revisions.filter((other) => other === one).length,
          );
          counts.set(watch_id, [...(counts.get(watch_id) ?? []), ...sizes]);
          if (revisions.includes(last)) done += 1;
        }
        return counts;
      };
      const counts = await countsOf(next, 2);
      expect([counts.get(live), counts.get(plain)]).to.deep.equal([
        [KEYS, 1],
        [KEYS, 1],
      ]);
      expect([...(await countsOf(late.next, 1)).values()]).to.deep.equal([
        [...Array<number>(KEYS).fill(1), KEYS, 1],
      ]);
    });

    it("marks only its last fragment as the last", async () => {
      for (let at = 0; at < 3 * KEYS; at += 1) await served.put(`cut/${at}`, "x".repeat(100_000));
      const { create, next } = open();
      await create({ ...prefix("cut/"), prev_kv: true, fragment: true });
      await served.client.call(KV.DeleteRange, prefix("cut/"));
      for (let left = 3 * KEYS; left > 0;) {
        const { events, fragment } = await next();
        left -= events.length;
        expect(fragment, `${left} events follow`).to.equal(left > 0);
      }
    });

    it("sends it as one line of JSON through the gateway", async () => {
      await fill("json/");
      const { header } = await served.client.call(KV.DeleteRange, prefix("json/"));
      await served.put("json/after");
      const [key, range_end] = [btoa("json/"), btoa("json0")];
      const create_request = { key, range_end, prev_kv: true, start_revision: Number(header?.revision) };
      const { body } = await fetch(`http://${served.cluster.endpoint("n1")}/v3/watch`, {
        method: "POST",
        body: JSON.stringify({ create_request }),
      });
      let text = "";
      for await (const chunk of body ?? [])
        if ((text += Buffer.from(chunk).toString()).split("\n").length > 3) break;
      const responses = text
        .trim()
        .split("\n")
        .map((line) => JSON.parse(line).result);
      expect(responses.map(({ events }) => events?.length)).to.deep.equal([undefined, KEYS, 1]);
      expect(atob(responses[1].events[0].prev_kv.value)).to.equal("x".repeat(200_000));
    });
  });

  it("sends past events in one response even if the store needs several reads for them", async () => {
    const start_revision = await served.put("old/first");
    for (let at = 0; at < 4; at += 1) await served.put(`old/${at}`, "x".repeat(200_000));
    // The last read finds nothing for the watch.
    for (let at = 0; at < 3; at += 1) await served.put("not old", "x".repeat(200_000));
    const { create, next } = open();
    await create({ ...prefix("old/"), start_revision });
    expect((await next()).events).to.have.length(5);
  });

  it("answers a progress request only after the events of all watches of the stream (E2)", async () => {
    const start_revision = await served.put("p/first");
    await served.putAll(Array.from({ length: 1_500 }, (_, at) => [`p/${at}`, "v"]));
    const latest = await served.put("elsewhere");
    const { next, stream } = open();
    stream.send({ create_request: { key: bytes("quiet") } });
    stream.send({ create_request: { ...prefix("p/"), start_revision } });
    stream.send({ progress_request: {} });
    let events = 0;
    let response = await next();
    while (response.watch_id !== NO_WATCH) {
      events += response.events.length;
      response = await next();
    }
    expect(events).to.equal(1 + 1_500);
    expect(response.header?.revision).to.equal(latest);
  });

  it("reports no progress at a revision before a watch's start (E2)", async () => {
    const { create, next, stream } = open();
    const revision = await served.put("later");
    await create({ key: bytes("later"), start_revision: revision + 1, progress_notify: true });
    stream.send({ progress_request: {} });
    expect(await create({ key: bytes("other") })).to.include({ created: true, watch_id: 1 });
    await served.put("unwatched");
    const progress = await next();
    expect(progress).to.deep.include({ watch_id: 0, events: [] });
    expect(progress.header?.revision).to.equal(revision + 1);
  });
});
