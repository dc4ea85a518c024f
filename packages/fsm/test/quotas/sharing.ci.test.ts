import { LOG_FORMAT } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import { expect } from "chai";
import { addUser, change, outcome } from "../auth/support.js";
import { TestLog } from "../support/log.js";
import type { Around } from "../support/log.js";
import { bytes, del, delRange, put, removeDirectories, txn } from "../support/machine.js";

const GRANT: Command = { kind: "leaseGrant", ttlMs: 1_000 };
const SESSION: Command = { kind: "sessionOpen", ttlMs: 1_000 };

describe("a shared cluster", () => {
  let log: TestLog;
  const raise = (logFormat: number) =>
    log.apply({ kind: "settingsChange", settings: { logFormat, leasesMax: 8, sessionsMax: 8 } });
  const quota = (scope: "user" | "prefix", name: string, limits: object) =>
    log.apply({ kind: "quotaChange", change: { scope, name: bytes(name), limits } });
  const used = () => log.machine.sharing.quotas().map((one) => one.used);
  /** Returns how often the command is accepted. */
  async function takeAll(command: Command, sender: Around): Promise<number> {
    let count = 0;
    while ((await log.apply(command, sender)).kind !== "refused") count += 1;
    return count;
  }
  beforeEach(async () => {
    log = await TestLog.open();
  });
  afterEach(async () => {
    await log.close();
    await removeDirectories();
  });

  for (const command of [GRANT, SESSION]) {
    it(`keeps a bounded reserve of ${command.kind}s for those who hold little, and its end for root (F18)`, async () => {
      await raise(LOG_FORMAT);
      const root = await addUser(log, "root");
      const users = [];
      for (const name of "abcdefg") users.push(await addUser(log, name));
      await change(log, { kind: "enable" });
      const taken = [];
      for (const user of [...users, root]) {
        taken.push(await takeAll(command, { user, client: `10.0.0.1 of-${user}` }));
        await log.restart();
        expect(await takeAll(command, { user, client: "10.0.0.2 the-next-client" })).to.equal(0);
      }
      expect(taken).to.deep.equal([8, 2, 2, 2, 2, 2, 0, 2]);
    });
  }

  it("has neither owners nor a reserve below log format 10 (F1)", async () => {
    await raise(9);
    expect(await takeAll(GRANT, { client: "10.0.0.1 job" })).to.equal(8);
    expect(await takeAll(GRANT, { client: "10.0.0.1 shop" })).to.equal(0);
    await raise(LOG_FORMAT);
    expect(await takeAll(GRANT, { client: "10.0.0.1 shop" })).to.equal(2);
    const { holdings, total } = log.machine.sharing.held("leases");
    expect([total, [...holdings.all()]]).to.deep.equal([10, [["client 10.0.0.1 shop", 2]]]);
  });

  it("holds a user to its quota of leases through a new password, and frees those that expire", async () => {
    await raise(LOG_FORMAT);
    const user = await addUser(log, "bob");
    await quota("user", "bob", { leases: 3 });
    expect(await takeAll(GRANT, { user })).to.equal(3);
    await change(log, { kind: "userPassword", name: "bob", secret: { hash: bytes("h"), key: bytes("k") } });
    const refusal = await log.apply(GRANT, { user: log.machine.users.named("bob")?.number ?? 0 });
    expect(refusal).to.deep.include({ code: "QUOTA_EXCEEDED", facts: { leases: 3, used: 3 } });
    await log.apply({ kind: "clock" }, { stampMs: 2_000 });
    expect(used()).to.deep.equal([{ leases: 0, streams: 0 }]);
    await change(log, { kind: "userDelete", name: "bob" });
    expect(used()).to.deep.equal([]);
    expect(outcome(await quota("user", "bob", { leases: 3 }))).to.equal("USER_NOT_FOUND");
  });

  it("lets a prefix that is over its quota shrink, and judges a transaction by its net effect (F19)", async () => {
    await raise(LOG_FORMAT);
    for (const key of ["p/a", "p/b", "p/c", "q"]) await log.apply(put(key, "12345"));
    await quota("prefix", "p/", { keys: 1, bytes: 10 });
    const writes = [
      put("p/d", ""),
      put("p/a", "123456"),
      put("p/a", "1"),
      txn([], [put("p/d", "12345"), del("p/b")]),
      del("p/c"),
    ];
    const outcomes = [];
    for (const write of writes) outcomes.push(outcome(await log.apply(write)));
    expect(outcomes).to.deep.equal(["QUOTA_EXCEEDED", "QUOTA_EXCEEDED", "put", "txn", "delete"]);
    expect(used()).to.deep.equal([{ keys: 2, bytes: 12 }]);
  });

  it("counts a large prefix over several entries, while its keys change and the node restarts (F19)", async () => {
    await raise(LOG_FORMAT);
    const large = "v".repeat(1_000_000);
    for (const digit of "1234567") await log.apply(put(`p/${digit}`, large));
    expect(await quota("prefix", "p/", { keys: 100 })).to.include({ isCounted: false });
    await log.restart();
    for (const write of [put("p/0", "x"), del("p/1"), del("p/7"), put("p/8", "x")]) await log.apply(write);
    expect(await quota("prefix", "p/", {})).to.include({ isCounted: true });
    expect(used()).to.deep.equal([{ keys: 7, bytes: 7 * 3 + 5 * large.length + 2 }]);
    await log.restart();
    await log.apply(delRange("p", "q"));
    expect(used()).to.deep.equal([{ keys: 0, bytes: 0 }]);
  });

  it("judges a job's successor from log format 11 on, and never its retry (F1, F19)", async () => {
    const key = (name: string): string => `a/queues/q/v1/${name}`;
    const step = (from: number, ...more: string[]) =>
      log.apply(
        txn([], [del(key(`due/${from}`)), ...[`due/${from + 1}`, ...more].map((name) => put(key(name), ""))]),
      );
    await raise(10);
    await log.apply(put(key("due/0"), ""));
    await quota("prefix", "a/", { keys: 1 });
    expect((await step(0, "result/0")).kind).to.equal("txn");
    await raise(11);
    for (const kept of ["result/1", "dead/1"])
      expect(await step(1, kept)).to.include({ code: "QUOTA_EXCEEDED" });
    expect((await step(1, "job/1")).kind).to.equal("txn");
  });

  describe("whose prefix with a queue is over its quota (F1, F19)", () => {
    const Q = "a/queues/q/v1/";
    const [end, next, page] = [del(`${Q}due/0`), put(`${Q}due/1`, ""), put("a/page", "")];
    const LOOPING = {
      "a step with a key of its own": [end, next, page],
      "such a step beside the release of a claim": [end, next, page, del(`${Q}claim/0`)],
      "such a step into another queue": [end, put("a/queues/r/v1/due/1", ""), page],
      "a retried step that keeps its result": [end, del(`${Q}job/0`), next, put(`${Q}result/0`, "")],
      "a retried step with two successors": [end, del(`${Q}job/0`), next, put(`${Q}due/2`, "")],
    };
    const BOUNDED = {
      "a last step with a key of its own": [end, page],
      "a step that replaces a key": [end, next, page, del("a/old")],
      "a step that deletes a key and keeps its result": [end, next, del("a/old"), put(`${Q}result/0`, "")],
      "a step that writes to another prefix": [end, next, put("b/page", "")],
      "a failed attempt": [end, put(`${Q}due/1`, "e".repeat(500)), put(`${Q}job/1`, "")],
      "the retry of a dead job": [del(`${Q}dead/9`), next],
    };
    async function outcomeOf(writes: (typeof LOOPING)[keyof typeof LOOPING], limits: object) {
      await log.apply(delRange("a", "c"));
      await quota("prefix", "a/", { keys: null, bytes: null });
      for (const key of ["a/old", ...["due/0", "job/0", "claim/0", "dead/9"].map((name) => Q + name)])
        await log.apply(put(key, "v".repeat(100)));
      await quota("prefix", "a/", limits);
      return outcome(await log.apply(txn([], writes)));
    }

    for (const [format, ofLoop] of [
      [10, "txn"],
      [11, "txn"],
      [12, "QUOTA_EXCEEDED"],
    ] as const)
      it(`answers a loop with ${ofLoop} in log format ${format}, and lets the queue drain`, async () => {
        await raise(format);
        for (const limits of [{ keys: 1 }, { bytes: 1 }])
          for (const [name, writes] of Object.entries({ ...LOOPING, ...BOUNDED }))
            expect(await outcomeOf(writes, limits), name).to.equal(name in LOOPING ? ofLoop : "txn");
      });

    it("takes a step whose result just fits in log format 12", async () => {
      await raise(12);
      const step = [end, next, page, del(`${Q}job/0`), del(`${Q}claim/0`)];
      expect(await outcomeOf(step, { keys: 4 })).to.equal("txn");
      expect(await outcomeOf(step, { keys: 3 })).to.equal("QUOTA_EXCEEDED");
    });
  });

  describe("whose prefix holds a job that has failed once (F19)", () => {
    const Q = "a/queues/q/v1/";
    const text = (length: number): string => "v".repeat(length);
    const record = (key: string, metadata: number, data: number) =>
      put(Q + key, `${text(metadata)}\n${text(data)}`);
    const [end, next, page] = [del(`${Q}due/0`), record("due/1", 60, 100), put("a/page", text(50))];
    const STORED = [
      record("due/0", 500, 100),
      ...["job/0", "claim/0"].map((key) => put(Q + key, text(200))),
      put("a/old", text(100)),
    ];
    async function outcomeOf(writes: Parameters<typeof txn>[1], limits: object) {
      await log.apply(delRange("a", "c"));
      await quota("prefix", "a/", { keys: null, bytes: null });
      await log.apply(txn([], STORED));
      await quota("prefix", "a/", limits);
      return outcome(await log.apply(txn([], writes)));
    }
    beforeEach(() => raise(LOG_FORMAT));

    it("admits a step up to twice the quota, and any other write up to the quota", async () => {
      const pages = [page, put("a/second", "")];
      const outcomes = [];
      for (const more of [[put("a/third", "")], []])
        outcomes.push(await outcomeOf([end, next, ...pages, ...more], { keys: 2 }));
      for (const keys of [5, 6]) outcomes.push(await outcomeOf([next, page], { keys }));
      expect(outcomes).to.deep.equal(["QUOTA_EXCEEDED", "txn", "QUOTA_EXCEEDED", "txn"]);
    });

    it("admits, however full it is, a queue's metadata and a step that does not grow it", async () => {
      const admitted = {
        "a claim": [put(`${Q}claim/1`, text(50))],
        "a failed attempt": [end, record("due/1", 2_000, 100), put(`${Q}job/1`, "")],
        "a failed attempt that moves its data": [
          end,
          record("due/1", 60, 0),
          put(`${Q}payload/1`, text(100)),
        ],
        "a burial that moves its data": [end, record("dead/0", 60, 0), put(`${Q}payload/1`, text(100))],
        "a burial": [end, record("dead/0", 2_000, 100), put(`${Q}job/1`, "")],
        "a last step that keeps its result": [end, record("result/0", 2_000, 100)],
        "a last step in the room of the job's metadata": [
          end,
          del(`${Q}job/0`),
          page,
          put("a/more", text(600)),
        ],
        "a step that replaces a key": [end, next, page, del("a/old")],
        "a step that writes to another prefix": [end, next, put("b/page", "")],
      };
      for (const limits of [{ keys: 1 }, { bytes: 1 }])
        for (const [name, writes] of Object.entries(admitted))
          expect(await outcomeOf(writes, limits), name).to.equal("txn");
      expect(await outcomeOf([end, record("due/1", 60, 40), page], { bytes: 1 })).to.equal("txn");
    });

    it("refuses a loop beyond twice the quota, even if the metadata that it frees would pay for its step", async () => {
      const refused = {
        "a key of its own": [page],
        "a kept result": [record("result/0", 60, 0)],
        "a second successor": [record("due/2", 60, 0)],
      };
      const step = [end, next, del(`${Q}job/0`), del(`${Q}claim/0`)];
      for (const limits of [{ keys: 1 }, { bytes: 1 }])
        for (const [name, writes] of Object.entries(refused))
          expect(await outcomeOf([...step, ...writes], limits), name).to.equal("QUOTA_EXCEEDED");
    });

    it("admits, however full it is, a larger successor", async () => {
      for (const larger of [
        [record("due/1", 60, 101)],
        [record("due/1", 60, 0), put(`${Q}payload/1`, text(101))],
      ])
        expect(await outcomeOf([end, ...larger], { bytes: 1 })).to.equal("txn");
    });

    it("buries a job whatever the quota of the dead jobs is", async () => {
      await quota("prefix", `${Q}dead/`, { keys: 0 });
      expect(await outcomeOf([end, record("dead/0", 60, 100)], { keys: 9 })).to.equal("txn");
    });
  });

  describe("whose jobs outgrow a quota of 500 bytes (F19)", () => {
    const due = (number: number): string => `a/queues/q/v1/due/${number}`;
    const job = (number: number, size: number) => put(due(number), `\n${"v".repeat(size)}`);
    const page = (number: number, size: number) => put(`a/${number}`, "v".repeat(size));
    const step = (ended: number, ...writes: Parameters<typeof txn>[1]) =>
      log.apply(txn([], [del(due(ended)), ...writes]));
    async function begin(logFormat: number, size = 0): Promise<void> {
      await raise(logFormat);
      await log.apply(txn([], [job(100, size), job(900, size)]));
      await quota("prefix", "a/", { bytes: 500 });
    }

    it("refuses a larger successor in log format 13, with the facts of that format (F1)", async () => {
      await begin(13);
      expect(await step(100, job(101, 5_000))).to.deep.include({ facts: { bytes: 500, used: 44 } });
    });

    it("lets other steps fill twice the quota beside the overdraft, also after a restart", async () => {
      await begin(LOG_FORMAT);
      await step(100, job(101, 5_000));
      await step(900, job(901, 5_000));
      await log.restart();
      expect(outcome(await step(101, job(102, 5_000), page(1, 900)))).to.equal("txn");
      expect(outcome(await step(901, job(902, 0), page(2, 900)))).to.equal("QUOTA_EXCEEDED");
    });

    it("lets a job's data pay for a key if it is no overdraft", async () => {
      await begin(LOG_FORMAT, 5_000);
      expect(outcome(await step(100, job(101, 0), page(1, 4_000)))).to.equal("txn");
    });

    it("lets it pay for a key too if another job's successor has grown", async () => {
      await begin(LOG_FORMAT, 5_000);
      await step(900, job(901, 7_000));
      expect(outcome(await step(100, job(101, 0), page(1, 4_000)))).to.equal("txn");
    });

    it("lets even an overdraft pay for the key of a last step", async () => {
      await begin(LOG_FORMAT);
      await step(100, job(101, 5_000));
      expect(outcome(await step(101, page(1, 4_000)))).to.equal("txn");
    });

    it("says that a step never fits if its successors alone exceed twice the quota", async () => {
      await begin(LOG_FORMAT);
      expect(await step(100, job(101, 5_000), job(102, 0))).to.nested.include({ "facts.neverFits": 1 });
    });

    it("stops a loop whose jobs grow and multiply by turns", async () => {
      await begin(LOG_FORMAT);
      let rounds = 0;
      for (; rounds < 300; rounds += 1) {
        await step(100, job(101, 5_000));
        if ((await step(101, job(100, 0), job(1e15 + rounds, 0))).kind === "refused") break;
      }
      expect(rounds).to.be.within(20, 60);
    });

    it("admits a last step whose key fits the quota, however large its result is", async () => {
      await begin(LOG_FORMAT);
      const result = put("a/queues/q/v1/result/1", "v".repeat(5_000));
      expect(await step(100, result, page(1, 490))).to.deep.include({ facts: { bytes: 500, used: 44 } });
      expect(outcome(await step(100, result, page(1, 400)))).to.equal("txn");
    });
  });

  describe("whose backlog has failed, and fills many times its quota with errors (F19)", () => {
    const Q = "a/queues/q/v1/";
    const job = (number: number, error = "") => put(`${Q}due/${number}`, `${error}\n`);
    const ERROR = "e".repeat(1_000);
    const setQuota = () => quota("prefix", "a/", { bytes: 500 });
    const storeBacklog = () => log.apply(txn([], [job(10, ERROR), job(20, ERROR), job(30, ERROR)]));

    /** Each step writes 100 bytes and enqueues the next, which fails once. Returns how many are admitted. */
    async function loop(): Promise<number> {
      for (let step = 0; step < 100; step += 1) {
        const [now, next] = step % 2 === 0 ? [10, 11] : [11, 10];
        const page = put(`a/${100 + step}`, "v".repeat(95));
        if ((await log.apply(txn([], [del(`${Q}due/${now}`), job(next), page]))).kind !== "txn") return step;
        await log.apply(job(next, ERROR));
        if (step === 3) await log.restart();
      }
      return Infinity;
    }

    // The three jobs have 60 bytes, so nine pages fit into 1,000.
    const ORDERS: Record<string, (() => Promise<unknown>)[]> = {
      "under its quota": [setQuota, () => log.apply(txn([], [job(10), job(20), job(30)])), storeBacklog],
      "before its quota was set": [storeBacklog, setQuota],
      "after the purge of another such backlog": [
        storeBacklog,
        setQuota,
        () => log.apply(delRange("a", "b")),
        () => log.apply(txn([], [job(10), job(20), job(30)])),
        storeBacklog,
      ],
    };
    for (const [when, steps] of Object.entries(ORDERS))
      it(`admits steps up to twice the quota without the errors, if it failed ${when}`, async () => {
        await raise(LOG_FORMAT);
        for (const step of steps) await step();
        expect(await loop()).to.equal(9);
      });

    async function upgrade(...stored: Parameters<typeof txn>[1]): Promise<void> {
      await raise(12);
      await log.apply(txn([], stored));
      await setQuota();
      await raise(LOG_FORMAT);
      await log.restart();
    }

    it("leaves steps one quota of room if it failed both before and after the switch to log format 13 (F1)", async () => {
      await upgrade(job(10, ERROR), job(20, ERROR), job(30));
      await log.apply(job(30, ERROR));
      expect(await loop()).to.equal(5);
    });

    it("takes the data beyond a quota at that switch for metadata only until it is deleted (F1)", async () => {
      await upgrade(put("a/old", "v".repeat(5_000)));
      await log.apply(del("a/old"));
      await log.apply(txn([], [job(10), job(20), job(30)]));
      expect(await loop()).to.equal(9);
    });
  });
});
