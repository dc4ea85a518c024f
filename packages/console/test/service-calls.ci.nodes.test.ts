import { once } from "node:events";
import type { Client } from "@raftkv/client";
import { PATIENT, until } from "@raftkv/kit";
import type { LocalNodesOptions } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { startConsole } from "./support/browser.js";
import { codeOf, visit } from "./support/visit.js";
import type { Answer, Caller } from "./support/visit.js";

const HOUR_MS = 3_600_000;
const QUIET = { onError: () => undefined };

/** Starts one node. `client` is an ordinary client of it, and `call` sends a request as the console's page does. */
async function setUp(options: LocalNodesOptions = {}) {
  const cluster = await startConsole(options);
  return { cluster, client: await cluster.connect(), call: await visit(cluster) };
}

describe("the console's calls for streams", () => {
  /** Asks for the newest page of the stream "events", with nothing known from an earlier reply. */
  const NEWEST_PAGE = { name: "events", before: 0, known: "" };

  /** Gives "events" the records 3 to 119, in chunks of different sizes. A record's body is its number. */
  async function addTrimmedStream(client: Client) {
    const stream = client.stream("events");
    let seq = 0;
    for (const length of [7, 1, 90, 1, 21])
      await stream.append(Array.from({ length }, () => ({ body: String(seq++), headers: { a: "b" } })));
    await stream.trim(3);
    return stream;
  }

  /** Gives a stream five records, and a consumer that has read two. Its position is in the key `NAME-position`. */
  async function addLaggingConsumer(client: Client, name: string): Promise<void> {
    const stream = client.stream(name);
    const key = `${name}-position`;
    await stream.append([{ body: "0" }, { body: "1" }]);
    const stop = new AbortController();
    const consuming = stream.consume(key, () => undefined, { signal: stop.signal }).catch(() => undefined);
    await until("the consumer has caught up", async () => (await stream.lag(key))?.records === 0);
    stop.abort();
    await consuming;
    for (const body of ["2", "3", "4"]) await stream.append([{ body }]);
  }

  it("pages backwards through a trimmed stream whose chunks have different sizes", async () => {
    const { client, call } = await setUp();
    await addTrimmedStream(client);
    const seen: string[] = [];
    let before = 0;
    do {
      const page: Answer<"records"> = await call("records", { ...NEWEST_PAGE, before });
      const records = page.records ?? [];
      seen.push(...records.map(({ preview, seq }) => `${seq}=${preview}`));
      before = records.at(-1)?.seq ?? 0;
    } while (before > 3);
    const from119DownTo3 = Array.from({ length: 117 }, (_, at) => 119 - at);
    expect(seen).to.deep.equal(from119DownTo3.map((seq) => `${seq}=${seq}`));
  });

  it("returns one record with its headers, unless it is trimmed or not written yet", async () => {
    const { client, call } = await setUp();
    await addTrimmedStream(client);
    const record = (seq: number) => call("record", { name: "events", seq });
    expect(await record(50)).to.deep.include({ body: "50", headers: [["a", "b"]] });
    expect(await codeOf(record(2))).to.equal("NOT_FOUND");
    expect(await codeOf(record(121))).to.equal("NOT_FOUND");
  });

  it("reads a stream again only if it has changed since the state that the page knows", async () => {
    const { client, call } = await setUp();
    const stream = await addTrimmedStream(client);
    const { state } = await call("records", NEWEST_PAGE);
    const readAgain = async () => (await call("records", { ...NEWEST_PAGE, known: state })).records;
    expect(await readAgain()).to.equal(null);
    await stream.append([{ body: "new" }]);
    expect((await readAgain())?.[0]).to.include({ seq: 120, preview: "new" });
  });

  it("finds a stream's consumers, and reports the lag that the client reports", async () => {
    const { client, call } = await setUp();
    await addLaggingConsumer(client, "events");
    await addLaggingConsumer(client, "others");
    const findConsumers = () => call("findConsumers", { name: "events", prefix: "", from: "" });
    const consoleLag = () => call("lag", { name: "events", key: "events-position" });
    const clientLag = () => client.stream("events").lag("events-position");
    expect((await findConsumers()).keys).to.deep.equal(["events-position"]);

    const shown = await consoleLag();
    const expected = await clientLag();
    expect(shown).to.include({ records: 3, next: expected?.next });
    expect(shown?.waitingMs).to.be.at.least(expected?.behindMs ?? Infinity);
    await until(
      "the oldest record has aged",
      async () => ((await consoleLag())?.waitingMs ?? 0) > (shown?.waitingMs ?? 0),
    );

    // A user rewinds a position by typing a bare number, which looks like a counter and may end in a line feed.
    for (let i = 0; i < 5; i += 1) await client.increment("counter");
    for (const typed of ["1", "0\n"]) {
      await client.put("events-position", typed);
      expect((await findConsumers()).keys).to.deep.equal(["events-position"]);
      const rewound = await clientLag();
      expect(await consoleLag()).to.include({ next: rewound?.next, records: rewound?.records });
    }
  });
});

describe("the console's calls for queues", () => {
  const MAIL = { namespace: "", name: "mail" };

  /** Pages through the jobs of MAIL in one state, and returns the priority of each. */
  async function listPriorities(call: Caller, state: string): Promise<string[]> {
    const priorities: string[] = [];
    for (let after: string | null = ""; after !== null;) {
      const page: Answer<"jobs"> = await call("jobs", { ...MAIL, state, after });
      priorities.push(...page.jobs.map(({ priority }) => priority));
      after = page.next;
    }
    return priorities;
  }

  /** Lists the jobs, adds the job "late", and applies `action` as of the listing. Returns how many jobs changed. */
  async function changeAllAfterLateJob(call: Caller, action: string, state: string): Promise<number> {
    const { nowMs, revision } = await call("jobs", { ...MAIL, state, after: "" });
    const delayMs = state === "delayed" ? HOUR_MS : 0;
    await call("addJob", { ...MAIL, id: `late-${state}`, data: '"late"', priority: "high", delayMs });
    const change = { ...MAIL, action, state, nowMs, revision };
    let changed = 0;
    for (let after: string | null = ""; after !== null;) {
      const page: Answer<"changeJobs"> = await call("changeJobs", { ...change, after });
      changed += page.changed;
      after = page.next;
    }
    return changed;
  }

  it("lists the queues of a namespace, and no other keys under queues/", async () => {
    const { client, call } = await setUp();
    const shop = client.namespace("shop/");
    for (const name of ["mail", "mail2"]) await shop.queue(name).add(0);
    for (const key of ["queues/stray", "queues/a/b"]) await shop.put(key, "");
    expect((await call("queues", { namespace: "shop/", from: "" })).rows).to.deep.equal(["mail", "mail2"]);
    expect(await call("namespacedQueues", { after: "" })).to.deep.equal({
      queues: ["mail", "mail2"].map((name) => ({ namespace: "shop/", name })),
      next: null,
    });
  });

  it("counts jobs as the client does, and retries dead ones so that a worker gets their data", async () => {
    const { client, call } = await setUp();
    const queue = { namespace: "shop/", name: "mail" };
    const shop = client.namespace("shop/");
    const mail = shop.queue("mail");
    await shop.queue("mail2").add("not counted");

    // Two jobs die.
    const large = "x".repeat(5_000);
    await mail.add(large, { id: "large", attempts: 1 });
    const { id: smallId } = await mail.add("small", { attempts: 1 });
    const failing = mail.work(() => Promise.reject(new Error("no route")), QUIET);
    await until("both jobs are dead", async () => (await mail.counts()).dead === 2);
    await failing.close();

    // Four jobs are due and one is delayed. A worker takes one of the four, and does not finish it.
    for (const delayMs of [0, 0, 0, 0, HOUR_MS]) await mail.add("slow", { delayMs });
    const done: unknown[] = [];
    const startWorker = () =>
      mail.work(({ data, signal }) => (data === "slow" ? once(signal, "abort") : done.push(data)), QUIET);
    startWorker();
    await until("a job is active", async () => (await mail.counts()).active === 1);
    expect(await call("queueStatus", queue))
      .to.deep.include({ waiting: 3, active: 1, delayed: 1, dead: 2, cut: [] })
      .and.include(await mail.counts());
    expect((await call("locks", { from: 0 })).rows, "a worker is not a lock").to.deep.equal([]);

    const { jobs, revision } = await call("jobs", { ...queue, state: "dead", after: "" });
    const rows = jobs.map(({ id, error, failures, data }) => ({ id, error, failures, jsonBytes: data?.of }));
    expect(rows).to.deep.equal([
      { id: smallId, error: "no route", failures: 1, jsonBytes: '"small"'.length },
      { id: "large", error: "no route", failures: 1, jsonBytes: `"${large}"`.length },
    ]);
    expect((await call("job", { ...queue, id: "large" })).job.data?.bytes).to.equal(`"${large}"`);

    const retry = (id: string) =>
      call("changeJob", { ...queue, action: "retry", state: "dead", revision, id });
    for (const { id } of jobs) await retry(id);
    expect(await codeOf(retry(smallId)), "a second retry").to.equal("JOB_NOT_FOUND");
    startWorker();
    await until("both jobs are done", () => done.length === 2);
    expect(done).to.have.members(["small", large]);
  });

  it("pages through the jobs of all priorities, and changes all that the user has seen but no later one", async () => {
    const { client, call } = await setUp();
    const mail = client.queue("mail");
    const priorities = ["high", "normal", "low"] as const;
    const addDelayed = (at: number) =>
      mail.add(at, { id: `ü${at}`, delayMs: HOUR_MS, priority: priorities[at % 3] });
    await Promise.all(Array.from({ length: 3 * 70 }, (_, at) => addDelayed(at)));
    const inOrder = priorities.flatMap((priority) => Array.from({ length: 70 }, () => priority));

    expect(await listPriorities(call, "delayed")).to.deep.equal(inOrder);
    expect(await changeAllAfterLateJob(call, "promote", "delayed")).to.equal(3 * 70);
    expect(await listPriorities(call, "waiting")).to.deep.equal(inOrder);
    expect(await changeAllAfterLateJob(call, "remove", "waiting")).to.equal(3 * 70);

    // The two late jobs are left, and a worker can run the one that is due.
    expect(await mail.counts()).to.deep.equal({ waiting: 1, delayed: 1, active: 0, dead: 0 });
    const done: unknown[] = [];
    mail.work(({ data }) => done.push(data));
    await until("the added job has run", () => done.includes("late"));
  });

  it("refuses data that is not exact JSON, an unknown job and an unknown state", async () => {
    const { client, call } = await setUp();
    await client.queue("mail").add("another job");
    const add = (data: string) => call("addJob", { ...MAIL, id: "new", data, priority: "low", delayMs: 0 });
    expect(await codeOf(add("late"))).to.equal("INVALID_VALUE");
    expect(await codeOf(add('{"id":12345678901234567890}'))).to.equal("INVALID_VALUE");
    expect(await codeOf(call("job", { ...MAIL, id: "none" }))).to.equal("JOB_NOT_FOUND");
    expect(await codeOf(call("jobs", { ...MAIL, state: "failed", after: "" }))).to.equal("INVALID_ARGUMENT");
  });

  it("survives a stored job whose data is nested too deeply to list", async () => {
    const { client, call } = await setUp();
    const deep = "[".repeat(50_000) + "]".repeat(50_000);
    await client.put("queues/mail/v1/dead/deep", `["deep",1,1,0,"no",0]\n${deep}`);
    expect(await codeOf(call("jobs", { ...MAIL, state: "dead", after: "" }))).to.equal("INTERNAL");
    expect(await call("queueStatus", MAIL)).to.include({ dead: 1 });
  });

  it("removes only the job in the given state if a done job and a delayed one share an id", async () => {
    const { client, call } = await setUp();
    const mail = client.queue("mail");
    mail.work(() => "result");
    await mail.add("first", { id: "twice", keepMs: HOUR_MS });
    await until("the job is done", async () => (await mail.get("twice"))?.state === "done");
    await mail.add("second", { id: "twice", delayMs: HOUR_MS });
    const { revision } = await call("queueStatus", MAIL);
    const removal = { ...MAIL, id: "twice", action: "remove", revision };
    expect(await codeOf(call("changeJob", { ...removal, state: "waiting" }))).to.equal("JOB_NOT_FOUND");
    await call("changeJob", { ...removal, state: "done" });
    expect((await mail.status()).done).to.equal(0);
    expect((await mail.get("twice"))?.data).to.equal("second");
  });

  it("leaves a damaged job as it is", async () => {
    const { client, call } = await setUp();
    const { revision } = await client.put("queues/q/v1/dead/1", "not a job");
    const retry = { namespace: "", name: "q", id: "1", action: "retry", state: "dead", revision };
    expect(await codeOf(call("changeJob", retry))).to.equal("INVALID_VALUE");
  });
});

describe("the console's calls for members, locks and leases", () => {
  it("promotes a learner", async () => {
    const { cluster, client, call } = await setUp({ settings: PATIENT });
    const { listenPeer } = await cluster.prepareToJoin("n2");
    await client.members.add("n2", { peer: `127.0.0.1:${listenPeer.port}`, learner: true });
    await cluster.start("n2");
    await until("n2 is promoted", () => call("promote", { name: "n2" }));
    expect((await call("members", {})).map(({ role }) => role)).to.deep.equal(["voter", "voter"]);
  });

  it("gives each contender the place that it has by the client's rule (C32)", async () => {
    const { client, call } = await setUp();
    const lines = {
      exclusive: ["", ""],
      long: Array<string>(25).fill("raftkv-holders=12"),
      readers: ["raftkv-holders=Infinity", "raftkv-holders=Infinity", "", "raftkv-holders=Infinity"],
      vote: ["a", "b"],
    };
    for (const [name, values] of Object.entries(lines))
      for (const value of values) {
        const lease = await client.lease({ ttlSeconds: 600 });
        await client.put(`${name}/${lease.id.toString(16)}`, value, { lease });
      }
    const { rows: locks } = await call("locks", { from: 0 });
    expect(locks.map(({ line }) => line.map(({ place }) => place[0]).join(""))).to.deep.equal([
      "hw",
      "h".repeat(10).padEnd(20, "w"),
      "hhww",
      "lw",
    ]);
    expect(locks[1]).to.include({ holders: 12, waiters: 13 });
  });

  it("lists a lock's holder and waiters in order of arrival, and pages through many locks", async () => {
    const { client, call } = await setUp();
    const [older, newer] = [await client.lease({ ttlSeconds: 600 }), await client.lease({ ttlSeconds: 600 })];
    // These entries are named as etcd's clients name them, and the one with the newer lease comes first.
    for (const lease of [newer, older])
      await client.put(`vote/${lease.id.toString(16)}`, `host-${lease.id}`, { lease });
    await client.put("vote/abc", "not an entry", { lease: older });
    for (let at = 0; at < 30; at += 1) await client.lock(`lock-${at}`);

    const first = await call("locks", { from: 0 });
    const rest = await call("locks", { from: first.next ?? 0 });
    expect(new Set([...first.rows, ...rest.rows].map(({ name }) => name)).size).to.equal(1 + 30);
    expect(rest.next).to.equal(null);
    const line = first.rows.find(({ name }) => name === "vote")?.line;
    expect(line?.map(({ value }) => value)).to.deep.equal([`host-${newer.id}`, `host-${older.id}`]);

    // Each of the 30 locks has a lease of its own.
    const { count, rows } = await call("leases", { from: newer.id });
    expect(count).to.equal(2 + 30);
    expect(rows[0]?.lease).to.equal(newer.id);
    expect(rows[0]?.keys).to.have.length(1);
    expect(rows[0]?.remainingMs).to.be.within(1, 600_000);
  });
});
