// The reads and watches of the workload `history`.
import { RaftKvError, get } from "@raftkv/client";
import { expiringKeysAt } from "@raftkv/client/internal";
import type { Client, Operation, RangeResult } from "@raftkv/client";
import type { OpResult } from "@raftkv/fsm";
import { ModelKeys, contains, isDue } from "@raftkv/kit/model";
import type { TxnGet } from "@raftkv/protocol";
import { NothingDone } from "@raftkv/jepsen-lite/run/load";
import { agrees, shown } from "../../ledger/agrees.js";
import { all, isRefusal } from "../../ledger/examiner.js";
import type { Step } from "../../ledger/ledger.js";
import { readTimeToLive } from "./expiry.js";
import type { History } from "./history.js";
import { PREFIX } from "./key-requests.js";
import { readValues } from "./values.js";

const LAST_WATCH_MS = 20_000;

type Found = Extract<OpResult, { readonly kind: "get" }>;

export function readKeys(run: History, client: Client): Promise<void> {
  if (run.random.chance(0.45)) return readSelection(run, client);
  const reads = [
    readTxn,
    readTxn,
    readLeases,
    readLeases,
    readTimeToLive,
    readTimeToLive,
    readValues,
    readCatalog,
  ];
  return run.random.pick(reads)(run, client);
}

function readCatalog({ examiner }: History, client: Client): Promise<void> {
  return examiner.read(
    { catalog: true },
    () => client.catalog(),
    ({ catalog }) => ({ ...catalog, nextRouteId: undefined }),
  );
}

function isChunk({ key }: { readonly key: Uint8Array }): boolean {
  return key.includes(0);
}

/** Reads a key, a range or a count, at the current revision or at an old one (S8). */
function readSelection({ examiner, ledger, random, requests }: History, client: Client): Promise<void> {
  const revision = random.chance(0.6) ? requests.revision() : 0;
  const isStale = random.chance(0.3);
  const options = { revision, consistency: isStale ? "serializable" : "linearizable" } as const;
  const skipStreams = random.chance(0.3);
  const expected = ({ op }: Operation, view: (found: Found, revision: number) => unknown) => {
    const answer = (keys: ModelKeys, at: number): unknown => {
      const seen = skipStreams ? new ModelKeys(keys.all().filter((kv) => !isChunk(kv))) : keys;
      return view(ledger.model.read({ compares: [], then: [op], else: [] }, seen).results[0] as Found, at);
    };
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
    const send = async (): Promise<unknown> => {
      const found = await client.get(key, options);
      return random.chance(0.5) ? (found?.toJSON?.() ?? null) : found;
    };
    return examiner.read({ key, ...options }, send, kv, since(isStale));
  }
  if (skipStreams && random.chance(0.3)) {
    const prefix = random.pick([PREFIX, `${PREFIX}a`, `${PREFIX}b/`]);
    const page = random.chance(0.5)
      ? {}
      : { limit: random.between(1, 3), after: `${prefix}${random.pick(["a", "a/", "b"])}` };
    const level = expected(get({ prefix }), ({ entries }, at) => {
      const names = entries.map(({ key }) =>
        Buffer.from(key).toString().slice(prefix.length).replace(/\/.*/, "/"),
      );
      const rest = [...new Set(names)]
        .map((name) => ({ key: prefix + name, isFolder: name.endsWith("/") }))
        .filter(({ key }) => key > (page.after ?? ""));
      return {
        revision: at,
        entries: rest.slice(0, page.limit),
        more: rest.length > (page.limit ?? Infinity),
      };
    });
    // A later page fails if its revision has been compacted meanwhile.
    const send = () =>
      client.list(prefix, { ...options, ...page }).catch((error: unknown) => {
        throw isRefusal(error) ? new NothingDone() : error;
      });
    return examiner.read({ list: prefix, ...options, ...page }, send, level, since(isStale || revision > 0));
  }
  // Few of the drawn ranges span the stream, and only a small page is likely to end in it.
  const meetsStream = skipStreams && random.chance(0.6);
  const range = meetsStream ? { prefix: PREFIX } : requests.range();
  // A node keeps a revision readable for a client that has read a range at it, even after a compaction.
  const from = since(isStale || (revision > 0 && revision < ledger.last.floor));
  if (revision > 0 && !isStale && random.chance(0.3)) {
    const list = async (): Promise<Uint8Array[]> =>
      (await all(expiringKeysAt(client, (get(range).op as TxnGet).range, { revision }))).map(
        ({ key }) => key,
      );
    const expiring = expected(get(range), ({ entries }) =>
      entries
        .map(({ key }) => key)
        .filter((key) => isDue(ledger.model.keysAt(revision).get(key)?.lease ?? 0)),
    );
    return examiner.read({ expiring: range, revision }, list, expiring, from);
  }
  if (!skipStreams && random.chance(0.3)) {
    const count = expected(get(range, { countOnly: true }), (found) => found.count);
    return examiner.read({ count: range, ...options }, () => client.count(range, options), count, from);
  }
  const selection = requests.selection();
  const pageSize = meetsStream ? 2 : random.pick([0, 0, 2, 5]);
  const asked = { ...selection, ...options, skipStreams, pageSize };
  const joinPages = async (): Promise<unknown> => {
    const pages = await all(client.rangePages(range, asked));
    const isWrong = ({ entries, more, revision: at }: RangeResult, place: number): boolean =>
      entries.length > (asked.pageSize || Infinity) ||
      at !== pages[0]?.revision ||
      (!more && place < pages.length - 1);
    if (pages.some(isWrong)) throw new Error(`${shown(asked)} gives the pages ${shown(pages)}`);
    return { ...pages.at(-1), entries: pages.flatMap(({ entries }) => entries) };
  };
  const iterate = async (): Promise<unknown> => ({ entries: await all(client.range(range, asked)) });
  const read = random.pick([() => client.getRange(range, asked), joinPages, iterate]);
  const send = (): Promise<unknown> =>
    read().catch((error: unknown) => {
      // A later page fails if its revision has been compacted meanwhile, or if it goes to a node that has restarted.
      throw isRefusal(error) && (asked.pageSize > 0 || skipStreams) ? new NothingDone() : error;
    });
  // A client that skips streams cannot know whether the rest of the range has anything else.
  const page = expected(get(range, selection), ({ entries, more }, at) =>
    read === iterate ? { entries } : { revision: at, entries, more: skipStreams ? undefined : more },
  );
  return examiner.read({ range, ...asked }, send, page, from);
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
    skipStreams: random.chance(0.5),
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
        .filter(
          ({ key, kind }) =>
            kind !== omitted && contains(range, key) && !(options.skipStreams && isChunk({ key })),
        );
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
