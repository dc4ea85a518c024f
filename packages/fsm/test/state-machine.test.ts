import { expect } from "chai";
import { StateMachine, bootstrapCatalog } from "@raftkv/fsm";
import type { Command, CommandResult } from "@raftkv/fsm";
import {
  EVERY_KEY,
  GroupAttachedError,
  InvariantViolation,
  Store,
  StoreFailedError,
  collectState,
  hashSmallState,
  hashWhole,
} from "@raftkv/store";
import { byTier } from "@raftkv/kit";
import { bytes, del, entries, entry, makeDirectory, put, removeDirectories } from "./support/machine.js";

const durableNow = (): Promise<void> => Promise.resolve();

describe("StateMachine", () => {
  let directory: string;
  let store: Store;
  let failures: StoreFailedError[];
  let machine: StateMachine;

  beforeEach(async () => {
    directory = await makeDirectory();
    failures = [];
    store = await Store.open(directory, { onFailure: (error) => failures.push(error) });
    await bootstrapCatalog(store);
    machine = new StateMachine(store);
  });
  afterEach(async () => {
    await store.close();
    await removeDirectories();
  });

  it("returns each command's revision, starting at 2 as in etcd", async () => {
    expect(
      await machine.apply(entries(1, [put("a", "1"), put("b", "2"), put("a", "3"), del("b")])),
    ).to.deep.equal([
      { kind: "put", revision: 2, previous: null },
      { kind: "put", revision: 3, previous: null },
      { kind: "put", revision: 4, previous: null },
      { kind: "delete", revision: 5, deleted: 1, previous: [] },
    ]);
    const { value, ...counters } = store.get(bytes("a")) ?? {};
    expect(value).to.deep.equal(bytes("3"));
    expect(counters).to.deep.equal({
      key: bytes("a"),
      createRevision: 2,
      modRevision: 4,
      version: 2,
      lease: 0,
    });
    expect(store.get(bytes("b"))).to.equal(null);
  });

  it("apply stops after the entry whose result reaches the byte limit, and can resume (C7)", async () => {
    const value = new Uint8Array(1_000);
    const again: Command = { kind: "put", key: bytes("a"), value, lease: 0, wantPrevious: true };
    const all = entries(1, [again, again, again, again, put("b", "1")]);
    const first = await machine.apply(all, 2_000);
    expect(first.map((result) => result?.kind === "put" && result.revision)).to.deep.equal([2, 3, 4]);
    expect(store.applied.index).to.equal(3);
    expect(await machine.apply(all.slice(3), 2_000)).to.have.length(2);
    expect(store.applied.index).to.equal(5);
  });

  it("calls onHashCheck with the state as of the hashCheck entry, even in mid-batch (F1)", async () => {
    const log: Command[] = [
      put("a", "1"),
      { kind: "leaseGrant", ttlMs: 5_000 },
      put("a", "2"),
      { kind: "hashCheck" },
      { kind: "hashPart", start: bytes("a") },
      put("a", "3"),
      del("a"),
      { kind: "leaseRevoke", lease: 2 },
    ];
    const hashes: string[] = [];
    const starts: Uint8Array[] = [];
    machine.onHashCheck = (point) => {
      if (point.start !== null) {
        starts.push(point.start);
        return;
      }
      const state = collectState(point.state()).then((pieces) => hashSmallState(pieces, point.floor));
      const hashed = async (): Promise<void> => {
        // Wait until the batch has been applied.
        await Promise.resolve();
        const contents = await store.hashSlowly(point.revision, EVERY_KEY, () => Promise.resolve());
        hashes.push(hashWhole(point, contents.hash, await state));
      };
      void hashed();
    };
    const all = entries(1, log);
    await machine.apply(all);
    const other = await Store.open(`${directory}/other`);
    await bootstrapCatalog(other);
    const replica = new StateMachine(other);
    for (const one of all.slice(0, 4)) await replica.apply([one]);
    const { hash } = await other.hashState();
    await other.close();
    while (hashes.length === 0) await new Promise((resolve) => setImmediate(resolve));
    expect(hashes).to.deep.equal([hash]);
    // The start key must be a copy, because the entry's buffer may be reused before the key is read.
    all[4]?.source.fill(0);
    expect(starts.map((start) => Buffer.from(start).toString())).to.deep.equal(["a"]);
  });

  it("a delete of a missing key uses no revision, and returns the current one", async () => {
    expect(
      await machine.apply(entries(1, [put("a", "1"), del("missing"), del("a"), del("a")])),
    ).to.deep.equal([
      { kind: "put", revision: 2, previous: null },
      { kind: "delete", revision: 2, deleted: 0, previous: [] },
      { kind: "delete", revision: 3, deleted: 1, previous: [] },
      { kind: "delete", revision: 3, deleted: 0, previous: [] },
    ]);
  });

  it("F2: no-ops and configurations advance only the applied index, and an empty call nothing", async () => {
    expect(await machine.apply(entries(1, ["noop", "configuration", put("a", "1"), "noop"]))).to.deep.equal([
      null,
      null,
      { kind: "put", revision: 2, previous: null },
      null,
    ]);
    expect(store.applied).to.deep.equal({ index: 4, term: 1 });
    expect(await machine.apply([])).to.deep.equal([]);
    expect(store.applied).to.deep.equal({ index: 4, term: 1 });
  });

  it("S5: a batch's changes are all readable before the promise of apply resolves", async () => {
    const applied = machine.apply(entries(1, [put("a", "1"), put("a", "2"), del("b")]));
    expect(store.get(bytes("a"))?.value).to.deep.equal(bytes("2"));
    expect(store.applied.index).to.equal(3);
    await applied;
  });

  it("F4: an undecodable entry makes apply throw, and fails the store", async () => {
    const broken = {
      index: 2,
      term: 1,
      kind: "command",
      source: Uint8Array.of(1, 99),
      bodyFrom: 0,
      end: 2,
    } as const;
    const error = await machine
      .apply([entry(1, put("a", "1")), broken, entry(3, put("b", "2"))])
      .catch((e: unknown) => e);
    expect(error).to.have.property("code", "BAD_COMMAND");
    expect(failures.map((failure) => failure.cause)).to.deep.equal([error]);
    expect(() => store.get(bytes("a"))).to.throw(StoreFailedError);
    const next = await machine.apply([entry(2, put("a", "2"))]).catch((e: unknown) => e);
    expect(next).to.be.instanceOf(StoreFailedError);
    await store.close();
    store = await Store.open(directory);
    expect([store.revision, store.applied.index]).to.deep.equal([1, 0]);
  });

  it("F4: a gap in the entries' indexes fails the store too", async () => {
    await machine.apply(entries(1, [put("a", "1")]));
    const error = await machine.apply([entry(3, put("a", "2"))]).catch((e: unknown) => e);
    expect(error).to.be.instanceOf(InvariantViolation);
    expect(failures).to.have.length(1);
  });

  it("S6: attaches to the store, which then refuses direct writes and a second machine", async () => {
    const error = await store.applyMutations([]).catch((e: unknown) => e);
    expect(error).to.be.instanceOf(GroupAttachedError);
    expect(() => new StateMachine(store)).to.throw(InvariantViolation);
  });

  it("F1: gives the same results and contents for any batching, checkpoints and restarts", async () => {
    const commands: (Command | "noop")[] = [];
    for (let i = 0; i < 300; i++) {
      const key = `k${(i * i) % 13}`;
      commands.push(i % 11 === 0 ? "noop" : i % 5 === 0 ? del(key) : put(key, `v${i}`));
    }
    const straight = await machine.apply(entries(1, commands));
    const { hash } = await store.hash();

    for (const step of byTier([7, 50], [1, 7, 50])) {
      const otherDirectory = await makeDirectory();
      let other = await Store.open(otherDirectory);
      await bootstrapCatalog(other);
      let otherMachine = new StateMachine(other);
      const results: (CommandResult | null)[] = [];
      for (let round = 1; other.applied.index < commands.length; round++) {
        const from = other.applied.index;
        const answered = await otherMachine.apply(entries(from + 1, commands.slice(from, from + step)));
        results.splice(from, answered.length, ...answered);
        if (round % 3 === 0) await other.checkpoint(durableNow);
        if (round % 7 !== 0) continue;
        await other.close();
        other = await Store.open(otherDirectory);
        otherMachine = new StateMachine(other);
      }
      expect(results).to.deep.equal(straight);
      expect(await other.hash()).to.deep.equal({ revision: store.revision, appliedIndex: 300, hash });
      await other.close();
    }
  });
});
