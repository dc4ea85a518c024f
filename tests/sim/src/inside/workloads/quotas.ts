// Root sets, changes and removes quotas while two teams write up to them (F18, F19). The ledger compares every result,
// and the use of every quota, with the model: after each entry, and whenever a replica opens its store.
import { del, put } from "@raftkv/client";
import type { Client, QuotaLimits, QuotaTarget } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { Examiner, judgedAtOnce } from "../ledger/examiner.js";
import type { Workload } from "./workload.js";

const NAME = "quotas";
const ROOT = { user: "root", password: "of-root" };
/** The setup outwaits all faults. */
const PATIENT = { timeoutMs: 180_000, sessionTtlMs: 600_000 };
const TEAMS = ["reports", "shop"];
const PREFIXES = ["quotas/", "quotas/a", "quotas/a/", "quotas/b/"];
/** These are never reached, because the nodes enforce them and the model would not see the refusals. */
const OF_NODES = { connections: 1_000, watches: 1_000, requestsPerSecond: 100_000, bytesPerSecond: "1GiB" };

export const quotas: Workload = {
  name: NAME,
  login: ROOT,
  faults: ["kill", "wipe", "lost-replies"],
  async start(stage) {
    const { load, pauseMs, random } = stage;
    const { auth } = await load.client(PATIENT);
    await auth.addUser(ROOT.user, ROOT.password);
    await auth.grant(ROOT.user, "root");
    await auth.addRole(NAME);
    await auth.allow(NAME, "readwrite", { prefix: "quotas/" });
    for (const team of TEAMS) {
      await auth.addUser(team, team);
      await auth.grant(team, NAME);
    }
    await auth.enable();
    const examiner = new Examiner(NAME, stage);
    const root = await load.client();
    load.loop(random, pauseMs, async () => {
      const [target, limits] = drawQuota(random);
      const send: () => Promise<unknown> = random.chance(0.25)
        ? () => root.quotas.remove(target)
        : () => root.quotas.set(target, limits);
      await examiner.ask("write", send);
      await examiner.read(
        { list: NAME },
        async () =>
          (await root.quotas.list()).map(({ prefix, user, ...figures }) => ({
            name: user ?? prefix,
            ...figures,
          })),
        (step) => step.quotas.map(({ scope: _scope, ...quota }) => quota),
        stage.ledger.last,
      );
    });
    for (const team of TEAMS) {
      const [client, own] = [await load.client({ user: team, password: team }), random.fork()];
      load.loop(own, pauseMs / 8, async () => void (await write(examiner, client, own)));
    }
  },
  async finish({ cluster, ledger }) {
    const refused = ledger.steps.filter(
      ({ result }) => result?.kind === "refused" && result.code === "QUOTA_EXCEEDED",
    );
    cluster.world.tell(NAME, `${refused.length} of ${ledger.steps.length} entries have met a quota`);
  },
  judge: judgedAtOnce,
};

function drawQuota(random: Random): [QuotaTarget, QuotaLimits] {
  const limit = (most: number): number | null | undefined =>
    random.pick([random.below(most), random.below(most), null]);
  if (random.chance(0.4))
    return [
      { user: random.pick(TEAMS) },
      { leases: limit(4), streams: limit(3), ...(random.chance(0.3) && OF_NODES) },
    ];
  return [
    { prefix: random.pick(PREFIXES) },
    random.pick([{ keys: limit(8) }, { bytes: limit(600) }, { keys: limit(8), bytes: limit(600) }]),
  ];
}

/** Draws changes to distinct keys of a queue, as a worker's step makes them. */
function drawStep(prefix: string, random: Random, ofHandler: ReturnType<typeof put | typeof del>) {
  const parts = ["due/0", "due/1", "dead/0", "result/0", "payload/0", "job/0", "claim/0"];
  const text = (): string => "v".repeat(random.pick([0, 10, 100]));
  const changes = parts
    .filter(() => random.chance(0.3))
    .map((part) => `${prefix}queues/q/v1/${part}`)
    .map((key) => (random.chance(0.5) ? del(key) : put(key, `${text()}\n${text()}`)));
  return [...changes, ofHandler];
}

function write(examiner: Examiner, client: Client, random: Random): Promise<unknown> {
  const prefix = random.pick(PREFIXES);
  const [key, value] = [`${prefix}k${random.below(4)}`, "v".repeat(random.pick([0, 10, 100]))];
  const stream = client.stream(`${prefix}s${random.below(2)}`);
  const ask = (send: () => Promise<unknown>) => () => examiner.ask("write", send);
  return random.pick<() => Promise<unknown>>([
    () =>
      examiner.write(
        put(key, value).op,
        () => client.put(key, value),
        (result) => ({ revision: "revision" in result ? result.revision : 0 }),
      ),
    ask(() => client.put(key, value, { ttlSeconds: 1 })),
    ask(() => client.delete(key)),
    ask(() => client.increment(`${prefix}counter`)),
    ask(() =>
      client
        .txn()
        .then(del({ prefix: `${prefix}k` }), put(`${prefix}moved`, value))
        .commit(),
    ),
    ask(async () => client.undo((await client.delete({ prefix: `${prefix}k` })).revision).catch(() => null)),
    ask(() => stream.append([{ body: value }])),
    ask(() => stream.delete()),
    ask(() =>
      client
        .txn()
        .then(...drawStep(prefix, random, put(key, value)))
        .commit(),
    ),
    ask(() =>
      client
        .txn()
        .then(...drawStep(prefix, random, del(key)))
        .commit(),
    ),
    ask(async () => {
      const lease = await client.lease({ ttlSeconds: 2 });
      lease.stop();
      return client.put(key, value, { lease: lease.id });
    }),
  ])();
}
