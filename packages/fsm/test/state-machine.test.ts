import { expect } from "chai";
import { StateMachine, bootstrapCatalog } from "@raftkv/fsm";
import type { Command, CommandResult, CommittedEntry, HashPoint } from "@raftkv/fsm";
import {
  EVERY_KEY,
  GroupAttachedError,
  InvariantViolation,
  Store,
  StoreFailedError,
  collectState,
  hashMetadata,
  hashWhole,
} from "@raftkv/store";
import { byTier } from "@raftkv/kit";
import { PLAIN_PUT } from "@raftkv/protocol";
import { ENTRY_BYTES } from "../dist/command/result-codec.js";
import { TestLog } from "./support/log.js";
import {
  bytes,
  del,
  delRange,
  entries,
  entry,
  makeDirectory,
  put,
  putWith,
  removeDirectories,
} from "./support/machine.js";
import { openLog, storedValue } from "./support/open-log.js";

const noWait = (): Promise<void> => Promise.resolve();

/** Applies the entries one by one to a new replica, and returns the hash of its whole state. */
async function stateHashAfter(log: readonly CommittedEntry[]): Promise<string> {
  const replica = await TestLog.open();
  try {
    for (const one of log) await replica.machine.apply([one]);
    return (await replica.store.hashState()).hash;
  } finally {
    await replica.close();
  }
}

/**
 * Applies the commands to a new replica, with a checkpoint after every third batch and a restart after every seventh.
 * A restart falls back to the last checkpoint, so the entries since then are applied again.
 */
async function applyWithRestarts(commands: readonly (Command | "noop")[], batchSize: number) {
  const directory = await makeDirectory();
  let store = await Store.open(directory);
  try {
    await bootstrapCatalog(store);
    let machine = new StateMachine(store);
    const results: (CommandResult | null)[] = [];
    for (let batch = 1; store.applied.index < commands.length; batch++) {
      const done = store.applied.index;
      const answered = await machine.apply(entries(done + 1, commands.slice(done, done + batchSize)));
      results.splice(done, answered.length, ...answered);
      if (batch % 3 === 0) await store.checkpoint(noWait);
      if (batch % 7 === 0) {
        await store.close();
        store = await Store.open(directory);
        machine = new StateMachine(store);
      }
    }
    return { results, contents: await store.hash() };
  } finally {
    await store.close();
  }
}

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
    // The second and the third put each return a previous value of 1,000 bytes, which together reach the limit.
    const first = await machine.apply(all, 2_000);
    expect(first.map((result) => result?.kind === "put" && result.revision)).to.deep.equal([2, 3, 4]);
    expect(store.applied.index).to.equal(3);
    expect(await machine.apply(all.slice(3), 2_000)).to.have.length(2);
    expect(store.applied.index).to.equal(5);
  });

  it("calls onHashCheck with the state as of the hashCheck entry, even in mid-batch (F1)", async () => {
    const upToCheck = entries(1, [
      put("a", "1"),
      { kind: "leaseGrant", ttlMs: 5_000 },
      put("a", "2"),
      { kind: "hashCheck" },
    ]);
    const hashPart = entry(5, { kind: "hashPart", start: bytes("a") });
    const laterChanges = entries(6, [put("a", "3"), del("a"), { kind: "leaseRevoke", lease: 2 }]);

    const hashAt = async (point: HashPoint): Promise<string> => {
      const metadata = collectState(point.state()).then((pieces) => hashMetadata(pieces, point.floor));
      // The keys are hashed only after the rest of the batch has been applied.
      await Promise.resolve();
      const contents = await store.hashSlowly(point.revision, EVERY_KEY, noWait);
      return hashWhole(point, contents.hash, await metadata);
    };
    const wholeHashes: Promise<string>[] = [];
    const partStarts: Uint8Array[] = [];
    machine.onHashCheck = (point) => {
      if (point.start === null) wholeHashes.push(hashAt(point));
      else partStarts.push(point.start);
    };

    await machine.apply([...upToCheck, hashPart, ...laterChanges]);
    expect(await Promise.all(wholeHashes)).to.deep.equal([await stateHashAfter(upToCheck)]);
    // The start key must be a copy, because the entry's buffer may be reused before the key is read.
    hashPart.source.fill(0);
    expect(partStarts.map((start) => Buffer.from(start).toString())).to.deep.equal(["a"]);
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
    const broken = { ...entry(2, put("a", "1")), source: Uint8Array.of(1, 99), end: 2 };
    const error = await machine
      .apply([entry(1, put("a", "1")), broken, entry(3, put("b", "2"))])
      .catch((e: unknown) => e);
    expect(error).to.have.property("code", "BAD_COMMAND");
    expect(failures.map((failure) => failure.cause)).to.deep.equal([error]);
    expect(() => store.get(bytes("a"))).to.throw(StoreFailedError);
    const next = await machine.apply([entry(2, put("a", "2"))]).catch((e: unknown) => e);
    expect(next).to.be.instanceOf(StoreFailedError);
    // Nothing of the failed batch has reached the disk.
    await store.close();
    store = await Store.open(directory);
    expect(store.revision).to.equal(1);
    expect(store.applied.index).to.equal(0);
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
    const commands = Array.from({ length: 300 }, (_, i): Command | "noop" => {
      if (i % 11 === 0) return "noop";
      const key = `k${(i * i) % 13}`;
      return i % 5 === 0 ? del(key) : put(key, `v${i}`);
    });
    const resultsOfOneBatch = await machine.apply(entries(1, commands));
    const { hash } = await store.hash();

    for (const batchSize of byTier([7, 50], [1, 7, 50])) {
      const { results, contents } = await applyWithRestarts(commands, batchSize);
      expect(results).to.deep.equal(resultsOfOneBatch);
      expect(contents).to.deep.equal({ revision: store.revision, appliedIndex: 300, hash });
    }
  });
});

describe("StateMachine, entry by entry", () => {
  it("leaves the remaining entries to the next call once the results reach their size limit", async () => {
    const log = await openLog();
    await log.apply(put("a", "1"));
    const swap = putWith("a", "2", { wantPrevious: true });
    const swapBytes = ENTRY_BYTES + "a".length + "1".length;
    const threeSwaps = entries(log.store.applied.index + 1, [swap, swap, swap]);
    expect(await log.machine.apply(threeSwaps, 2 * swapBytes)).to.have.length(2);
  });

  it("F3: does not delete a range again for a retry", async () => {
    const log = await openLog();
    const request = { session: await log.openSession(), number: 1, answeredBelow: 1 };
    const firstResult = await log.apply(delRange("a", "z"), request);
    await log.apply(put("b", "1"));
    expect(await log.apply(delRange("a", "z"), request)).to.deep.equal(firstResult);
    expect(storedValue(log, "b")).to.equal("1");
  });

  it("counts the keys that expire, but no deleted ones", async () => {
    const log = await openLog();
    await log.apply({ ...put("a", "1"), extra: { ...PLAIN_PUT, ttlMs: 100 } });
    await log.apply(put("b", "1"));
    await log.apply(del("b"));
    await log.apply({ kind: "expire", keys: [bytes("a")] }, { stampMs: 100 });
    expect(log.machine.expiring.expired).to.equal(1);
  });
});
