import { del, put } from "@raftkv/client";
import type { Client, KeyValue } from "@raftkv/client";
import { Random } from "@raftkv/kit";

const KEYS = Array.from({ length: 30 }, (_, at) => `key/${String(at).padStart(2, "0")}`);
/** A new cluster starts at revision 1. */
const FIRST_REVISION = 2;
export const TRANSACTIONS = 80;

/** A put, or a deletion if the value is null. */
interface Change {
  readonly key: string;
  readonly value: string | null;
}

type Entry = Pick<KeyValue, "createRevision" | "modRevision" | "version"> & { readonly value: string };
type State = ReadonlyMap<string, Entry>;

/** The node returned data that differs from the data written. */
export class WrongAnswer extends Error {
  override readonly name = "WrongAnswer";
}

/** A sequence of transactions generated from a seed, with the expected result of every read. */
export class History {
  readonly #transactions: Change[][] = [];
  /** The state before the first transaction and after each one. */
  readonly #states: State[] = [new Map()];

  constructor(seed: number) {
    const random = new Random(seed);
    for (let at = 0; at < TRANSACTIONS; at += 1) {
      const state = new Map(this.#state(at));
      const keys = new Set(Array.from({ length: random.pick([1, 1, 2, 6]) }, () => random.pick(KEYS)));
      const changes = [...keys].map((key) => {
        // Small values are also stored in the sorted tables, while large ones are stored only in LevelDB.
        const value = `${key} at ${at} `.padEnd(random.pick([0, 30, 30, 200, 200, 200, 2_000]), ".");
        return { key, value: state.has(key) && random.chance(0.2) ? null : value };
      });
      for (const change of changes) applyTo(state, change, FIRST_REVISION + at);
      this.#transactions.push(changes);
      this.#states.push(state);
    }
  }

  /** Commits the transactions [from, to). Half of the keys are attached to `lease`. */
  async write(client: Client, lease: number, from: number, to: number): Promise<void> {
    for (const changes of this.#transactions.slice(from, to)) {
      const operations = changes.map(({ key, value }) =>
        value === null ? del(key) : put(key, value, hasLease(key) ? { lease } : {}),
      );
      await client
        .txn()
        .then(...operations)
        .commit();
    }
  }

  /**
   * Concurrently reads all keys at all revisions and watches from the first revision.
   * @param wrong is called for each wrong answer, so that an error from another read cannot hide it.
   */
  async read(client: Client, wrong: (answer: WrongAnswer) => void): Promise<void> {
    const reads = [
      this.#watch(client),
      this.#leased(client),
      this.#range(client, null),
      ...KEYS.map((key) => this.#get(client, key, null)),
      ...this.#transactions.flatMap((changes, at) => [
        this.#range(client, at + 1),
        ...changes.flatMap(({ key }) => [this.#get(client, key, at), this.#get(client, key, at + 1)]),
      ]),
    ];
    for (const read of reads) read.catch((error: unknown) => error instanceof WrongAnswer && wrong(error));
    await Promise.all(reads);
  }

  /** Overwrites every key, which makes the state machine read the previous values. */
  async overwrite(client: Client): Promise<void> {
    const puts = KEYS.map(async (key) => {
      const { previous } = await client.put(key, "new", { previous: true });
      demand(`what a put replaced in ${key}`, entryOf(previous), this.#state(null).get(key));
    });
    await Promise.all(puts);
  }

  /** Returns the state after `count` transactions, or the final state if `count` is null. */
  #state(count: number | null): State {
    return this.#states[count ?? TRANSACTIONS] ?? new Map();
  }

  async #get(client: Client, key: string, count: number | null): Promise<void> {
    const found = await client.get(key, readAt(count));
    demand(`${key} after ${count ?? "all"} transactions`, entryOf(found), this.#state(count).get(key));
  }

  async #range(client: Client, count: number | null): Promise<void> {
    const { entries } = await client.getRange({ prefix: "" }, readAt(count));
    const found = entries.map((entry) => [entry.key, entryOf(entry)]);
    const wanted = [...this.#state(count)].sort(([a], [b]) => (a < b ? -1 : 1));
    demand(`all keys after ${count ?? "all"} transactions`, found, wanted);
  }

  async #leased(client: Client): Promise<void> {
    const [lease] = await client.leases();
    const status = lease === undefined ? null : await client.leaseStatus(lease.lease);
    const found = status?.keys.map((key) => Buffer.from(key).toString()).sort();
    demand("the keys of the lease", found, [...this.#state(null).keys()].filter(hasLease).sort());
  }

  async #watch(client: Client): Promise<void> {
    const wanted = this.#transactions.flatMap((changes, at) =>
      changes.map(({ key }) => [
        FIRST_REVISION + at,
        key,
        this.#state(at + 1).get(key),
        this.#state(at).get(key),
      ]),
    );
    let seen = 0;
    for await (const event of client.watch({ prefix: "" }, { fromRevision: 1, previous: true })) {
      const entry = event.kind === "put" ? entryOf(event.kv) : undefined;
      demand(`event ${seen}`, [event.revision, event.key, entry, entryOf(event.previous)], wanted[seen]);
      seen += 1;
      if (seen === wanted.length) return;
    }
    throw new Error(`the watch ended after ${seen} events`);
  }
}

function hasLease(key: string): boolean {
  return KEYS.indexOf(key) % 2 === 0;
}

function applyTo(state: Map<string, Entry>, { key, value }: Change, modRevision: number): void {
  const { createRevision = modRevision, version = 0 } = state.get(key) ?? {};
  if (value === null) state.delete(key);
  else state.set(key, { createRevision, modRevision, version: version + 1, value });
}

function readAt(count: number | null): { readonly revision?: number } {
  return count === null ? {} : { revision: FIRST_REVISION - 1 + count };
}

function entryOf(found: KeyValue | null | undefined): Entry | undefined {
  if (found === null || found === undefined) return undefined;
  const { createRevision, modRevision, version } = found;
  return { createRevision, modRevision, version, value: found.text() };
}

function demand(what: string, found: unknown, wanted: unknown): void {
  const [is, was] = [JSON.stringify(found ?? null), JSON.stringify(wanted ?? null)];
  if (is === was) return;
  let at = 0;
  while (is[at] === was[at]) at += 1;
  const near = (text: string): string => text.slice(Math.max(0, at - 60), at + 60);
  throw new WrongAnswer(`${what}: found …${near(is)}…, written was …${near(was)}…`);
}
