import { append, compare, del, increment, put } from "@raftkv/client";
import type { Client, Lease, Txn } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { isDue } from "@raftkv/kit/model";
import { pause } from "@raftkv/kit/sim";
import { isReadOnly } from "@raftkv/protocol";
import { NothingDone } from "@raftkv/jepsen-lite/run/load";
import { ofOneNode } from "@raftkv/jepsen-lite/run/workloads/workload";
import { Examiner, isRefusal, judgedAtOnce } from "../../ledger/examiner.js";
import type { Ledger, Step } from "../../ledger/ledger.js";
import type { Stage, Workload } from "../workload.js";
import { checkAges, checkCompactions, checkPromptExpiry } from "./expiry.js";
import type { Timed } from "./expiry.js";
import { KeyRequests, STREAM, loggedPut } from "./key-requests.js";
import { readKeys, watchKeys } from "./key-reads.js";
import { transact, writeValue } from "./values.js";

const NAME = "history";
const LEASES_KEPT = 4;
const LIMIT_PAUSE_MS = 2_000;

export interface History extends Stage {
  readonly examiner: Examiner;
  readonly requests: KeyRequests;
  /** The nodes' own limit of history, or 0 if they have none. */
  readonly keepMs: number;
  /** The revisions up to which a client has asked to compact. */
  readonly compactions: Set<number>;
  readonly leases: Lease[];
  /** The writes that gave a key a time to live. */
  readonly timed: Timed[];
}

const RUNS = new WeakMap<Ledger, History>();

/** Sends every kind of request on keys, leases and the history, and compares every answer with the model. */
export const history: Workload = {
  name: NAME,
  async start(stage) {
    const { cluster, ledger, load, pauseMs, random } = stage;
    const run: History = {
      ...stage,
      examiner: new Examiner(NAME, stage),
      requests: new KeyRequests(random.fork(), () => ledger.last.revision),
      keepMs: Number(cluster.settings.get("n1")?.historyKeepMs ?? 0),
      compactions: new Set(),
      leases: [],
      timed: [],
    };
    RUNS.set(ledger, run);
    // The leases must end with the load, because another workload's last check may wait until no lease is left.
    load.signal.addEventListener("abort", () => run.leases.forEach((lease) => lease.stop()));
    const client = await load.client();
    const nodes = load.endpoints.map((_, at) => ofOneNode(load, at));
    // Writes come in bursts, so that entries are applied while the entry before them is still being checkpointed.
    load.loop(random.fork(), pauseMs / 2, async () => {
      await Promise.all(Array.from({ length: random.between(1, 4) }, () => write(run, client, random)));
    });
    for (const clientOf of nodes)
      load.loop(random.fork(), pauseMs, async () => readKeys(run, await clientOf()));
    if (run.keepMs > 0) load.loop(random.fork(), LIMIT_PAUSE_MS, () => changeLimit(run));
    load.loop(random.fork(), pauseMs, () => watchKeys(run, client, random.magnitude(50, 3_000)));
  },
  async finish({ ledger }, client) {
    const run = RUNS.get(ledger) as History;
    await checkPromptExpiry(run, client);
    await watchKeys(run, client, null);
    await checkCompactions(run);
    checkAges(run);
  },
  judge: judgedAtOnce,
};

async function write(run: History, client: Client, random: Random): Promise<unknown> {
  const { cluster, examiner, keepMs, requests, timed } = run;
  const callMs = cluster.world.nowMs;
  const kind = random.pick([
    "put",
    "put",
    "increment",
    "delete",
    "txn",
    "txn",
    "txn",
    "fill",
    "lease",
    "lease",
    "compact",
    "touch",
    "json",
    "stm",
    "stm",
    "rare",
  ]);
  const commit = (txn: Txn<string>): Promise<Step | null> =>
    examiner.write(txn.build().txn, () => txn.commit());
  const key = requests.key();
  let step: Step | null = null;
  if (kind === "lease") return changeLease(run, client, random);
  if (kind === "json") return writeValue(run, client);
  if (kind === "stm") return transact(run, client);
  if (kind === "rare") return writeRarely(run, client, key);
  if (kind === "touch") {
    const fields = { ttlSeconds: requests.ttlSeconds() };
    const send = async (): Promise<object> => ({
      code: (await client.touch(key, fields)) ? "none" : "KEY_NOT_FOUND",
    });
    return examiner.write(loggedPut(key, null, fields), send, () => ({ code: "none" }));
  }
  if (kind === "compact" && (keepMs > 0 || run.isAlone) && random.chance(0.3)) {
    const revision = requests.revision();
    run.compactions.add(revision);
    return examiner.write({ kind, revision }, () => client.compact(revision));
  }
  if (kind === "delete") {
    const [keys, fields] = [random.chance(0.5) ? key : requests.range(), { previous: random.chance(0.5) }];
    return examiner.write(del(keys, fields).op, () => client.delete(keys, fields));
  }
  if (kind === "put") {
    const [value, fields] = [requests.value(), requests.putFields()];
    step = await examiner.write({ ...loggedPut(key, value, fields), wantPrevious: fields.previous }, () =>
      client.put(key, value, fields),
    );
  } else if (kind === "increment") {
    const fields = requests.incrementFields();
    step = await examiner.write(increment(key, fields).op, () => client.increment(key, fields));
  } else if (kind === "fill") {
    // The keys share their time to live or their lease, so they end together.
    const fields = requests.putFields();
    step = await commit(
      client.txn<string>().then(...requests.keys().map((one) => put(one, requests.value(), fields))),
    );
  } else {
    const txn = requests.txn(client.txn<string>(), true);
    if (!isReadOnly(txn.build().txn)) step = await commit(txn);
  }
  if (step?.changes.some(({ kv, previous }) => isDue(kv?.lease ?? 0) && kv?.lease !== previous?.lease))
    timed.push({ step, callMs });
  return step;
}

function writeRarely(
  { examiner, isAlone, ledger, random }: History,
  client: Client,
  key: string,
): Promise<unknown> {
  const { catalog, revision, streams } = ledger.last;
  const kind = random.pick(["increment", "stream", "catalog", "raise"]);
  if (kind === "stream") {
    // The stream makes the deletions that span it fail, so it does not stay for long.
    if (streams.find(Buffer.from(STREAM)) !== null)
      return examiner.ask("write", () => client.stream(STREAM).delete());
    const chunks = ["a", "b"].map((body) => append(STREAM, [{ body }]));
    return examiner.ask("write", () =>
      client
        .txn()
        .then(...chunks)
        .commit(),
    );
  }
  if (kind === "catalog") {
    const [expectedVersion, middle] = [catalog.version - random.below(2), Buffer.from(key)];
    const routes = [
      { routeId: 0, start: Buffer.alloc(0), end: middle, groupId: 1 },
      { routeId: 0, start: middle, end: null, groupId: 1 },
    ];
    return examiner.write({ kind: "catalogChange", expectedVersion, routes }, () =>
      client.changeCatalog(expectedVersion, routes),
    );
  }
  // Raising the revision compacts the history, which other workloads may need.
  if (kind === "raise" && isAlone) {
    const to = Math.max(1, revision + random.between(-2, 3));
    const send = async (): Promise<object> => (await client.raiseRevision(to), {});
    return examiner.write({ kind: "revisionRaise", revision: to, compact: true }, send, () => ({}));
  }
  return examiner.write(
    { compares: [compare(key).version.greaterThan(0)], then: [increment(key, 2).op], else: [] },
    async () => ({ sum: await client.increment(key, { by: 2, onlyIfExists: true }) }),
    (result) => ({
      sum:
        result.kind === "txn" && result.succeeded
          ? { ...result.results[0], kind: undefined, revision: result.revision }
          : null,
    }),
  );
}

/** Sets the cluster's limit at any member. The request may fail, because the check reads the limits from the log. */
async function changeLimit({ cluster, keepMs, random }: History): Promise<void> {
  const keep = random.pick(["unset", "unset", "forever", keepMs, 3 * keepMs]);
  const answer = cluster.post(random.pick(cluster.names), `/v1/admin/history?keep=${keep}`);
  await Promise.race([answer.catch(() => null), pause(LIMIT_PAUSE_MS)]);
}

/** Grants a lease, stops renewing one, or revokes one. */
async function changeLease(
  { examiner, leases, load, requests }: History,
  client: Client,
  random: Random,
): Promise<void> {
  if (leases.length > 0 && random.chance(0.5)) {
    const lease = random.pick(leases);
    const logged = { kind: "leaseRevoke", lease: lease.id };
    const way = random.pick(["stop", "revokeLease", "revoke", "dispose"] as const);
    if (way === "stop") lease.stop();
    else if (way === "revokeLease") await examiner.write(logged, () => client.revokeLease(lease.id));
    else if (way === "revoke")
      await examiner.write(
        logged,
        () => lease.revoke().then(() => ({})),
        () => ({}),
      );
    else {
      await lease[Symbol.asyncDispose]();
      if (lease.remainingMs > 0) throw new Error(`lease ${lease.id} is kept after its disposal`);
    }
    return;
  }
  const ttlMs = random.pick([300, 1_000, 2_000]);
  const grant = async (): Promise<object> => {
    const lease = await client.lease({ ttlSeconds: ttlMs / 1000 }).catch((error: unknown) => {
      // The client renews a lease whose grant was slow, and the lease may have expired by then.
      throw isRefusal(error) ? new NothingDone() : error;
    });
    if (load.isEnding || random.chance(0.5)) lease.stop();
    if (leases.push(lease) > LEASES_KEPT) leases.shift()?.stop();
    requests.leases.splice(0, LEASES_KEPT, ...leases.map(({ id }) => id));
    return { kind: "leaseGrant", lease: lease.id, ttlMs: lease.ttlMs };
  };
  await examiner.write({ kind: "leaseGrant", ttlMs }, grant, (result) => result);
}
