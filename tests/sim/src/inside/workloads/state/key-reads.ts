// The reads and watches of the workload `history`.
import { RaftKvError, get } from "@raftkv/client";
import { expiringKeysAt } from "@raftkv/client/internal";
import type { Client, Operation } from "@raftkv/client";
import type { OpResult } from "@raftkv/fsm";
import { contains, isDue } from "@raftkv/kit/model";
import type { ModelKeys } from "@raftkv/kit/model";
import type { TxnGet } from "@raftkv/protocol";
import { NothingDone } from "@raftkv/jepsen-lite/run/load";
import { agrees, shown } from "../../ledger/agrees.js";
import { isRefusal } from "../../ledger/examiner.js";
import type { Step } from "../../ledger/ledger.js";
import type { History } from "./history.js";

const LAST_WATCH_MS = 20_000;

type Found = Extract<OpResult, { readonly kind: "get" }>;

export function readKeys(run: History, client: Client): Promise<void> {
  return run.random.pick([readSelection, readSelection, readSelection, readTxn, readLeases])(run, client);
}

/** Reads a key, a range or a count, at the current revision or at an old one (S8). */
function readSelection({ examiner, ledger, random, requests }: History, client: Client): Promise<void> {
  const revision = random.chance(0.6) ? requests.revision() : 0;
  const isStale = random.chance(0.3);
  const options = { revision, consistency: isStale ? "serializable" : "linearizable" } as const;
  const expected = ({ op }: Operation, view: (found: Found, revision: number) => unknown) => {
    const answer = (keys: ModelKeys, at: number): unknown =>
      view(ledger.model.read({ compares: [], then: [op], else: [] }, keys).results[0] as Found, at);
    return (step: Step): unknown => {
      if (revision === 0) return answer(step.keys, step.revision);
      if (revision > step.revision) return { code: "FUTURE_REVISION" };
      if (revision < step.floor) return { code: "COMPACTED", floor: step.floor };
      return answer(ledger.model.keysAt(revision), revision);
    };
  };
  const since = (mayLag: boolean): Step => (mayLag ? (ledger.steps[0] as Step) : examiner.known);
  if (random.chance(0.3)) {
    const key = requests.key();
    const kv = expected(get(key), ({ entries }) => entries[0] ?? null);
    return examiner.read({ key, ...options }, () => client.get(key, options), kv, since(isStale));
  }
  const range = requests.range();
  // A node keeps a revision readable for a client that has read a range at it, even after a compaction.
  const from = since(isStale || (revision > 0 && revision < ledger.last.floor));
  if (revision > 0 && !isStale && random.chance(0.3)) {
    const list = async (): Promise<Uint8Array[]> => {
      const keys: Uint8Array[] = [];
      for await (const { key } of expiringKeysAt(client, (get(range).op as TxnGet).range, { revision }))
        keys.push(key);
      return keys;
    };
    const expiring = expected(get(range), ({ entries }) =>
      entries
        .map(({ key }) => key)
        .filter((key) => isDue(ledger.model.keysAt(revision).get(key)?.lease ?? 0)),
    );
    return examiner.read({ expiring: range, revision }, list, expiring, from);
  }
  if (random.chance(0.2)) {
    const count = expected(get(range, { countOnly: true }), (found) => found.count);
    return examiner.read({ count: range, ...options }, () => client.count(range, options), count, from);
  }
  const selection = requests.selection();
  const all = { ...selection, ...options, pageSize: random.pick([0, 0, 5]) };
  const send = (): Promise<unknown> =>
    client.getRange(range, all).catch((error: unknown) => {
      // A later page fails if its revision has been compacted meanwhile, or if it goes to a node that has restarted.
      throw isRefusal(error) && all.pageSize > 0 ? new NothingDone() : error;
    });
  const page = expected(get(range, selection), ({ entries, more }, at) => ({ revision: at, entries, more }));
  return examiner.read({ range, ...all }, send, page, from);
}

function readTxn({ examiner, ledger, requests }: History, client: Client): Promise<void> {
  const built = requests.txn(client.txn<string>(), false);
  const { txn } = built.build();
  return examiner.read(
    txn,
    () => built.commit(),
    ({ keys, revision }) => ({ revision, ...ledger.model.read(txn, keys) }),
  );
}

/** Reads the lease index: either the keys of a lease, or the keys that have a time to live. */
function readLeases({ examiner, ledger, leases, random }: History, client: Client): Promise<void> {
  if (leases.length === 0 || random.chance(0.5)) {
    const listed: Uint8Array[] = [];
    const list = async (): Promise<unknown> => {
      for await (const { key } of client.expiringKeys()) listed.push(key);
      return listed;
    };
    // The list may omit a key whose time to live changes while the list is read.
    const isOmitted = (index: number, key: Uint8Array, lease: number): boolean =>
      !listed.some((one) => agrees(key, one)) &&
      ledger.steps.slice(index).some(({ keys }) => keys.get(key)?.lease !== lease);
    return examiner.read({ expiringKeys: true }, list, ({ index, keys }) =>
      keys
        .all()
        .filter(({ key, lease }) => isDue(lease) && !isOmitted(index, key, lease))
        .sort((a, b) => a.lease - b.lease)
        .map(({ key }) => key),
    );
  }
  const { id, ttlMs } = random.pick(leases);
  const status = (): Promise<unknown> =>
    client.leaseStatus(id).catch((error: unknown) => {
      if (isRefusal(error) && !ledger.model.leases.has(id)) return { ttlMs, keys: [] };
      throw error;
    });
  return examiner.read({ lease: id }, status, ({ keys }) => ({
    ttlMs,
    keys: keys.ofLease(id).map(({ key }) => key),
  }));
}

/** Watches for `forMs`, or from the oldest revision up to the last change. Each event must be the model's next (F6). */
export async function watchKeys(run: History, client: Client, forMs: number | null): Promise<void> {
  const { examiner, ledger, random, requests } = run;
  const keys = requests.range();
  const { range } = get(keys).op as TxnGet;
  const fromRevision = forMs === null || random.chance(0.2) ? ledger.last.floor + 1 : requests.revision();
  const omitted = random.pick([null, null, null, "put", "delete"]);
  const options = {
    fromRevision,
    previous: random.chance(0.5),
    noPut: omitted === "put",
    noDelete: omitted === "delete",
  };
  let at = 0;
  /** Returns the events of the next revision that the watch must report, without consuming them. */
  const next = () => {
    for (; at < ledger.steps.length; at += 1) {
      const { changes, revision } = ledger.steps[at] as Step;
      const events = (revision < fromRevision ? [] : changes)
        .map(({ key, kv, previous }) => ({
          kind: kv === null ? "delete" : "put",
          revision,
          key,
          kv,
          previous,
        }))
        .filter(({ key, kind }) => kind !== omitted && contains(range, key));
      if (events.length > 0) return events;
    }
    return null;
  };
  const wrong = (what: string): Error =>
    new Error(`a watch goes wrong: ${shown({ keys, options })} gets\n${what} instead of\n${shown(next())}`);
  if (forMs === null && next() === null) return;
  const answer = await examiner.ask("read", async () => {
    const watch = client.watch(keys, options);
    const timer = setTimeout(() => watch.close(), forMs ?? LAST_WATCH_MS);
    try {
      for await (const events of watch.transactions()) {
        // An event lacks its previous entry if that entry has been compacted.
        const expected = next()?.map((event, place) => {
          const mayLack = event.revision <= ledger.last.floor && events[place]?.previous === null;
          return options.previous && !mayLack ? event : { ...event, previous: null };
        });
        if (!agrees(expected ?? null, events, true)) throw wrong(shown(events));
        at += 1;
        if (forMs === null && next() === null) break;
      }
    } catch (error) {
      if (isRefusal(error) && watch.nextRevision > ledger.last.floor) throw wrong(error.code);
      throw error;
    } finally {
      clearTimeout(timer);
    }
    return watch.nextRevision;
  });
  if (answer instanceof RaftKvError && fromRevision > ledger.last.floor) throw wrong(answer.code);
  if (typeof answer !== "number") return;
  const missed = next()?.[0]?.revision ?? Infinity;
  if (forMs === null ? missed < Infinity : missed < answer) throw wrong(`nothing before revision ${answer}`);
}
