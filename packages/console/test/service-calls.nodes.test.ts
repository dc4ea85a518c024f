// `call` sends a request as the console's page does. For "records", a `before` of 0 selects the newest page, and
// `known` is the `state` of an earlier reply. A job's `data.of` is the size of its whole JSON text.
import { PATIENT, until } from "@raftkv/kit";
import { expect } from "chai";
import { startConsole } from "./support/browser.js";
import { codeOf, visit } from "./support/visit.js";

const QUIET = { onError: () => undefined };

function untilAborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => signal.addEventListener("abort", resolve));
}

describe("the console's calls for streams, queues and locks", () => {
  it("pages backwards through a trimmed stream whose chunks have different sizes", async () => {
    const cluster = await startConsole();
    const [client, call] = [await cluster.connect(), await visit(cluster)];
    const stream = client.stream("events");
    let next = 0;
    for (const length of [7, 1, 90, 1, 21])
      await stream.append(Array.from({ length }, () => ({ body: String(next++), headers: { a: "b" } })));
    await stream.trim(3);
    const seen: string[] = [];
    for (let before = 0; seen.length === 0 || before > 3;) {
      const records = (await call("records", { name: "events", before, known: "" })).records ?? [];
      seen.push(...records.map(({ preview, seq }) => `${seq}=${preview}`));
      before = records.at(-1)?.seq ?? 0;
    }
    expect(seen).to.deep.equal(Array.from({ length: 117 }, (_, at) => `${119 - at}=${119 - at}`));
    expect(await call("record", { name: "events", seq: 50 })).to.deep.include({
      body: "50",
      headers: [["a", "b"]],
    });
    const { state: known } = await call("records", { name: "events", before: 0, known: "" });
    const again = async () => (await call("records", { name: "events", before: 0, known })).records;
    expect(await again(), "an unchanged stream is not read again").to.equal(null);
    await stream.append([{ body: "new" }]);
    expect((await again())?.[0]).to.include({ seq: 120, preview: "new" });
    for (const seq of [2, 121])
      expect(await codeOf(call("record", { name: "events", seq }))).to.equal("NOT_FOUND");
  });

  it("finds a stream's consumers, and reports the lag that the client reports", async () => {
    const cluster = await startConsole();
    const [client, call] = [await cluster.connect(), await visit(cluster)];
    for (const name of ["events", "others"]) {
      const stream = client.stream(name);
      await stream.append([{ body: "0" }, { body: "1" }]);
      const stop = new AbortController();
      const consuming = stream
        .consume(`${name}-position`, () => undefined, { signal: stop.signal })
        .catch(() => undefined);
      await until(
        "the consumer has caught up",
        async () => (await stream.lag(`${name}-position`))?.records === 0,
      );
      stop.abort();
      await consuming;
      for (const body of ["2", "3", "4"]) await stream.append([{ body }]);
    }
    const { stream } = await call("records", { name: "events", before: 0, known: "" });
    const { keys } = await call("findConsumers", { stream: stream?.id ?? 0, prefix: "", from: "" });
    expect(keys).to.deep.equal(["events-position"]);
    const lag = () => call("lag", { name: "events", key: "events-position" });
    const [first, own] = [await lag(), await client.stream("events").lag("events-position")];
    expect(first).to.include({ records: 3, next: own?.next });
    expect(first?.waitingMs).to.be.at.least(own?.behindMs ?? Infinity);
    await until(
      "the oldest record has aged",
      async () => ((await lag())?.waitingMs ?? 0) > (first?.waitingMs ?? 0),
    );
    // A rewound position is a bare number, like a counter. It may be typed twice, and may end in a line feed.
    for (let i = 0; i < 5; i += 1) await client.increment("counter");
    for (const next of ["1", "0\n"]) {
      await client.put("events-position", next);
      const found = await call("findConsumers", { stream: stream?.id ?? 0, prefix: "", from: "" });
      expect(found.keys).to.deep.equal(["events-position"]);
      const { next: seq, records } = (await client.stream("events").lag("events-position")) ?? {};
      expect(await lag()).to.include({ next: seq, records });
    }
  });

  it("counts the jobs of a namespace as the client does, and retries a dead job so that a worker runs it with its data", async () => {
    const cluster = await startConsole();
    const [client, call] = [(await cluster.connect()).namespace("shop/"), await visit(cluster)];
    const mail = client.queue("mail");
    await Promise.all([
      client.queue("mail2").add(0),
      client.put("queues/stray", ""),
      client.put("queues/a/b", ""),
    ]);
    const large = "x".repeat(5_000);
    await mail.add(large, { id: "large", attempts: 1 });
    const { id } = await mail.add("small", { attempts: 1 });
    const failing = mail.work(() => Promise.reject(new Error("no route")), QUIET);
    await until("both jobs are dead", async () => (await mail.counts()).dead === 2);
    await failing.close();
    for (const delayMs of [0, 0, 0, 0, 3_600_000]) await mail.add("slow", { delayMs });
    const done: unknown[] = [];
    mail.work(({ data, signal }) => (data === "slow" ? untilAborted(signal) : done.push(data)), QUIET);
    await until("a job is active", async () => (await mail.counts()).active === 1);
    expect((await call("queues", { namespace: "shop/", from: "" })).names).to.deep.equal(["mail", "mail2"]);
    expect(await call("namespacedQueues", { after: "" })).to.deep.equal({
      queues: ["mail", "mail2"].map((name) => ({ namespace: "shop/", name })),
      next: null,
    });
    const queue = { namespace: "shop/", name: "mail" };
    expect(await call("queueStatus", queue))
      .to.deep.include({ waiting: 3, active: 1, delayed: 1, dead: 2, cut: [] })
      .and.include(await mail.counts());
    expect((await call("locks", { from: 0 })).locks, "a worker is not a lock").to.deep.equal([]);
    const { jobs, revision } = await call("jobs", { ...queue, state: "dead", after: "" });
    expect(jobs.map((job) => [job.id, job.error, job.failures, job.data?.of])).to.deep.equal([
      [id, "no route", 1, 7],
      ["large", "no route", 1, 5_002],
    ]);
    expect((await call("job", { ...queue, id: "large" })).job.data?.bytes).to.equal(`"${large}"`);
    const retry = { ...queue, action: "retry", state: "dead", revision };
    for (const job of jobs) await call("changeJob", { ...retry, id: job.id });
    expect(await codeOf(call("changeJob", { ...retry, id }))).to.equal("JOB_NOT_FOUND");
    mail.work(({ data, signal }) => (data === "slow" ? untilAborted(signal) : done.push(data)), QUIET);
    await until("both jobs are done", () => done.length === 2);
    expect(done).to.have.members(["small", large]);
  });

  it("pages through the jobs of all priorities, and changes all that the user has seen but no later one", async () => {
    const cluster = await startConsole();
    const [client, call] = [await cluster.connect(), await visit(cluster)];
    const [mail, queue] = [client.queue("mail"), { namespace: "", name: "mail" }];
    const priorities = ["high", "normal", "low"] as const;
    const ids = Array.from({ length: 210 }, (_, at) => `ü${at}`);
    await Promise.all(
      ids.map((id, at) => mail.add(at, { id, delayMs: 3_600_000, priority: priorities[at % 3] })),
    );
    const listed = async (state: string, after: string | null = ""): Promise<string[]> => {
      if (after === null) return [];
      const { jobs, next } = await call("jobs", { ...queue, state, after });
      return [...jobs.map(({ priority }) => priority), ...(await listed(state, next))];
    };
    const inOrder = priorities.flatMap((priority) => Array.from({ length: 70 }, () => priority));
    expect(await listed("delayed")).to.deep.equal(inOrder);
    /** Lists the jobs, adds one more, and applies `action` to all that were listed. Returns how many changed. */
    const changeAll = async (action: string, state: string): Promise<number> => {
      const { nowMs, revision } = await call("jobs", { ...queue, state, after: "" });
      await call("addJob", {
        ...queue,
        data: '"late"',
        priority: "high",
        delayMs: state === "delayed" ? 3_600_000 : 0,
      });
      let changed = 0;
      for (let after: string | null = ""; after !== null;) {
        const page: { changed: number; next: string | null } = await call("changeJobs", {
          ...queue,
          action,
          state,
          nowMs,
          revision,
          after,
        });
        [changed, after] = [changed + page.changed, page.next];
      }
      return changed;
    };
    expect(await changeAll("promote", "delayed")).to.equal(210);
    expect(await listed("waiting")).to.deep.equal(inOrder);
    expect(await changeAll("remove", "waiting")).to.equal(210);
    expect(await mail.counts()).to.deep.equal({ waiting: 1, delayed: 1, active: 0, dead: 0 });
    // Bad input is refused.
    expect(await codeOf(call("addJob", { ...queue, data: "late", priority: "low", delayMs: 0 }))).to.equal(
      "INVALID_VALUE",
    );
    const inexact = { ...queue, data: '{"id":12345678901234567890}', priority: "low", delayMs: 0 };
    expect(await codeOf(call("addJob", inexact))).to.equal("INVALID_VALUE");
    expect(await codeOf(call("job", { ...queue, id: "none" }))).to.equal("JOB_NOT_FOUND");
    expect(await codeOf(call("jobs", { ...queue, state: "failed", after: "" }))).to.equal("INVALID_ARGUMENT");
    const deep = "[".repeat(50_000) + "]".repeat(50_000);
    await client.put("queues/mail/v1/dead/deep", `["deep",1,1,0,"no",0]\n${deep}`);
    expect(await codeOf(call("jobs", { ...queue, state: "dead", after: "" })), "the node lives").to.equal(
      "INTERNAL",
    );
    const done: unknown[] = [];
    mail.work(({ data }) => done.push(data));
    await until("the added job has run", () => done.includes("late"));
    // One id names both a done job and a delayed one. A removal affects only the job in the given state.
    await mail.add("first", { id: "twice", keepMs: 3_600_000 });
    await until("the job is done", async () => (await mail.get("twice"))?.state === "done");
    await mail.add("second", { id: "twice", delayMs: 3_600_000 });
    const removal = {
      ...queue,
      id: "twice",
      action: "remove",
      revision: (await call("queueStatus", queue)).revision,
    };
    expect(await codeOf(call("changeJob", { ...removal, state: "waiting" }))).to.equal("JOB_NOT_FOUND");
    await call("changeJob", { ...removal, state: "done" });
    expect([(await mail.status()).done, (await mail.get("twice"))?.data]).to.deep.equal([0, "second"]);
  });

  it("promotes a learner, and leaves a damaged job as it is", async () => {
    const cluster = await startConsole({ settings: PATIENT });
    const [client, call] = [await cluster.connect(), await visit(cluster)];
    const { revision } = await client.put("queues/q/v1/dead/1", "not a job");
    const retry = { namespace: "", name: "q", id: "1", action: "retry", state: "dead", revision };
    expect(await codeOf(call("changeJob", retry))).to.equal("INVALID_VALUE");
    const { listenPeer } = await cluster.prepareToJoin("n2");
    await client.members.add("n2", { peer: `127.0.0.1:${listenPeer.port}`, learner: true });
    await cluster.start("n2");
    await until("n2 is promoted", () => call("promote", { name: "n2" }));
    expect((await call("members", {})).map(({ role }) => role)).to.deep.equal(["voter", "voter"]);
  });

  it("lists a lock's holder and waiters in order of arrival, and pages through many locks", async () => {
    const cluster = await startConsole();
    const [client, call] = [await cluster.connect(), await visit(cluster)];
    const [older, newer] = [await client.lease({ ttlSeconds: 600 }), await client.lease({ ttlSeconds: 600 })];
    // These entries are named as etcd's clients name them, and the one with the newer lease comes first.
    for (const lease of [newer, older])
      await client.put(`vote/${lease.id.toString(16)}`, `host-${lease.id}`, { lease });
    await client.put("vote/abc", "not an entry", { lease: older });
    for (let at = 0; at < 30; at += 1) await client.lock(`lock-${at}`);
    const first = await call("locks", { from: 0 });
    const rest = await call("locks", { from: first.next ?? 0 });
    expect(new Set([...first.locks, ...rest.locks].map(({ name }) => name)).size).to.equal(31);
    expect(rest.next).to.equal(null);
    const line = first.locks.find(({ name }) => name === "vote")?.line;
    expect(line?.map(({ value }) => value)).to.deep.equal([`host-${newer.id}`, `host-${older.id}`]);
    const { count, rows } = await call("leases", { from: newer.id });
    expect([count, rows[0]?.lease, rows[0]?.keys.length]).to.deep.equal([32, newer.id, 1]);
    expect(rows[0]?.remainingMs).to.be.within(1, 600_000);
  });
});
