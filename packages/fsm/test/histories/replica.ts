import { expect } from "chai";
import { StateMachine, bootstrapCatalog } from "@raftkv/fsm";
import type { CommandResult, OpResult } from "@raftkv/fsm";
import { installSnapshot, settleSnapshot } from "@raftkv/store";
import type { KeyValue, SnapshotWriter, Store } from "@raftkv/store";
import { until } from "@raftkv/kit";
import type { RevisionSummary } from "@raftkv/protocol";
import { plain, plainStream } from "@raftkv/kit/model";
import type { Summary } from "@raftkv/kit/model";
import type { ReplicaSpec, Step } from "./history.js";
import type { Told } from "./resolve.js";
import { Sender, openStore, receive } from "./snapshot.js";
import type { SnapshotStep } from "./snapshot.js";

const durableNow = (): Promise<void> => Promise.resolve();

/** A state machine over a real store. It runs the steps of its `ReplicaSpec`, and is compared with the model. */
export class Replica {
  readonly #directory: string;
  readonly #spec: ReplicaSpec;
  readonly #expected: Told;
  #store: Store;
  #machine: StateMachine;
  #senders = 0;

  private constructor(directory: string, spec: ReplicaSpec, expected: Told, store: Store) {
    this.#directory = directory;
    this.#spec = spec;
    this.#expected = expected;
    this.#store = store;
    this.#machine = new StateMachine(store, { sliceBytes: spec.sliceBytes });
  }

  static async open(directory: string, spec: ReplicaSpec, expected: Told): Promise<Replica> {
    const store = await openStore(directory, spec);
    await bootstrapCatalog(store);
    return new Replica(directory, spec, expected, store);
  }

  /** Runs the whole history. Returns the final hash and the revisions' times, which the hash omits. */
  async live(): Promise<string> {
    try {
      for (const step of this.#spec.steps) await this.#take(step);
      await this.#apply(this.#expected.entries.length);
      await this.#compare();
      const { hash } = await this.#store.hashState();
      // A rollback to the last checkpoint and a replay of the log must give the same state.
      await this.#store.close();
      await this.#reopen();
      await this.#apply(this.#expected.entries.length);
      await this.#compare();
      expect((await this.#store.hashState()).hash).to.equal(hash);
      return [hash, ...(await this.#history()).map(({ timeMs }) => timeMs)].join();
    } finally {
      await this.#store.close();
    }
  }

  async #take(step: Step): Promise<void> {
    switch (step.kind) {
      case "apply":
        await this.#apply(this.#store.applied.index + step.entries);
        return;
      case "checkpoint":
        await this.#store.checkpoint(durableNow);
        return;
      case "checkpoint meanwhile": {
        const made = this.#store.checkpoint(durableNow);
        await this.#apply(this.#store.applied.index + step.entries);
        await made;
        return;
      }
      case "collect": {
        const { floor } = await this.#store.checkpoint(durableNow);
        await until("the history is collected", () => this.#store.collected >= floor);
        return;
      }
      case "snapshot":
        await this.#getSnapshot(step);
        return;
      case "checkpoint that the log does not cover":
        await this.#store.checkpoint(() => Promise.reject(new Error("not durable"))).catch(() => undefined);
        return;
      case "yield":
        await new Promise((resolve) => setImmediate(resolve));
        return;
      case "compare":
        await this.#compare();
        return;
      case "close":
        await this.#store.close({ checkpoint: durableNow });
        await this.#reopen();
        return;
      case "kill":
        await this.#store.close();
        await this.#reopen();
        return;
    }
  }

  /** Receives a snapshot from a replica that is ahead. The store keeps running until the snapshot replaces it (S10). */
  async #getSnapshot({ ahead, checkpoint, chunks, ends, entries }: SnapshotStep): Promise<void> {
    const { length } = this.#expected.entries;
    const wanted = Math.min(length, this.#store.applied.index + entries + 1 + ahead);
    this.#senders += 1;
    const directory = `${this.#directory}-sender-${this.#senders}`;
    const sender = await Sender.open(directory, this.#spec, this.#expected, wanted);
    const { index, term } = sender.reader.position;
    const writer = await receive(this.#directory, this.#spec);
    try {
      await sender.send(writer, chunks);
      await sender.apply(entries);
      // Stay below the snapshot's index, since a replica that has reached it needs no snapshot.
      await this.#apply(Math.min(index - 1, this.#store.applied.index + entries));
      if (checkpoint) await this.#store.checkpoint(durableNow);
      await sender.send(writer, ends === "cut" ? 1 : Number.POSITIVE_INFINITY);
      if (ends === "cut" || index <= this.#store.applied.index) await writer.abort();
      else await this.#install(writer, ends === "killed before the log" ? null : { index, term }, ends);
    } finally {
      await sender.close();
    }
  }

  /** Installs the snapshot, or recovers as after a crash. `base` is the snapshot as the Raft log recorded it, if so. */
  async #install(
    writer: SnapshotWriter,
    base: { readonly index: number; readonly term: number } | null,
    ends: SnapshotStep["ends"],
  ): Promise<void> {
    await writer.finish();
    await this.#store.close();
    if (ends === "installed") await installSnapshot(this.#directory);
    else expect(await settleSnapshot(this.#directory, base)).to.equal(base !== null);
    await this.#reopen();
    if (base !== null) expect(this.#store.applied).to.deep.equal(base);
  }

  /** Applies the entries up to `to` in one call, and compares their results with the model's. */
  async #apply(to: number): Promise<void> {
    const { entries, results } = this.#expected;
    const from = this.#store.applied.index;
    if (to <= from) return;
    const applied = (): ReturnType<StateMachine["apply"]> => this.#machine.apply(entries.slice(from, to));
    const answered = await (this.#spec.isHurried ? hurried(applied) : applied());
    for (const [i, result] of answered.entries()) {
      const index = from + i + 1;
      const expected = results[index - 1] ?? null;
      expect(plainResult(result), `the result of entry ${index}`).to.deep.equal(plainResult(expected));
    }
  }

  async #compare(): Promise<void> {
    const { summaries } = this.#expected;
    const { index } = this.#store.applied;
    expect(await this.#summary(), `after entry ${index}`).to.deep.equal(summaries[index]);
    const shown = (await this.#history()).map(({ author, deletes, puts, revision }) => ({
      revision,
      puts,
      deletes,
      author: author && `${author.kind} ${author.client}`,
    }));
    const expected = this.#expected.past.shownAt(this.#store.revision, this.#store.compactionFloor);
    expect(shown, `the history after entry ${index}`).to.deep.equal(expected);
  }

  async #history(): Promise<readonly RevisionSummary[]> {
    const range = { start: new Uint8Array(), end: null };
    const query = { range, fromRevision: 1, toRevision: 0, limit: 1_000, isDeleted: false };
    return (await this.#machine.past.history(query, { user: 0, originMs: 0 })).revisions;
  }

  async #summary(): Promise<Summary> {
    const machine = this.#machine;
    const store = this.#store;
    const { entries } = await store.range({ range: { start: new Uint8Array(), end: null } });
    return {
      index: store.applied.index,
      revision: store.revision,
      floor: store.compactionFloor,
      keys: entries.map(plain),
      logTimeMs: machine.logTimeMs,
      nextDueMs: machine.nextDueMs,
      leases: machine.leases().map((status) => ({ ...status, id: machine.leaseIdOf(status.lease) })),
      streams: machine.streams
        .list({ prefix: new Uint8Array(), after: null, limit: 100 })
        .streams.map(plainStream),
      alarms: machine.alarms,
      quotas: machine.sharing.quotas(),
      sessionsCount: machine.sessionsCount,
      settings: machine.settings,
      catalog: {
        ...machine.catalog,
        routes: machine.catalog.routes.map((route) => ({
          ...route,
          start: Buffer.from(route.start),
          end: route.end === null ? null : Buffer.from(route.end),
        })),
      },
    };
  }

  async #reopen(): Promise<void> {
    this.#store = await openStore(this.#directory, this.#spec);
    this.#machine = new StateMachine(this.#store, { sliceBytes: this.#spec.sliceBytes });
    await this.#compare();
  }
}

/** Runs `work` with a clock that advances by 5 ms at every reading. */
async function hurried<Result>(work: () => Promise<Result>): Promise<Result> {
  const now = performance.now.bind(performance);
  let ms = performance.now();
  performance.now = () => (ms += 5);
  try {
    return await work();
  } finally {
    performance.now = now;
  }
}

/** Converts keys and values to hex, so that a Buffer and a Uint8Array compare as equal. */
function plainResult(result: CommandResult | OpResult | null): unknown {
  switch (result?.kind) {
    case "put":
      return { ...result, previous: plainOrNull(result.previous) };
    case "delete":
      return { ...result, previous: result.previous.map(plain) };
    case "get":
      return { ...result, entries: result.entries.map(plain) };
    case "txn":
      return { ...result, results: result.results.map(plainResult) };
    case "streamChange":
    case "refused":
      return { ...result, stream: result.stream ? plainStream(result.stream) : null };
    default:
      return result;
  }
}

function plainOrNull(entry: KeyValue | null): unknown {
  return entry === null ? null : plain(entry);
}
