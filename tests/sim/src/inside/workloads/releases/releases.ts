// Five copies of a program get good and bad releases, while they and the cluster fail (C26, C27). A bad release must
// take down only one of them, a good one must reach all after the faults, and `config status --wait` must not be wrong.
// Programs also crash with good releases, and every undo that the status advises is run.
import { awaitRollout, revisionOf, wayBack } from "@raftkv/cli";
import type { Rollout } from "@raftkv/cli";
import { compare, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { willPass } from "@raftkv/client/internal";
import { until } from "@raftkv/kit";
import type { Random } from "@raftkv/kit";
import { addBalancer, pause } from "@raftkv/kit/sim";
import { Examiner, judgedAtOnce } from "../../ledger/examiner.js";
import type { Ledger } from "../../ledger/ledger.js";
import type { Stage, Workload } from "../workload.js";
import { BAD_KINDS, Copy, FLEET, MUTE, isGood } from "./copy.js";

const NAME = "releases";
const KEY = `${FLEET.prefix}RELEASE`;
const COPIES = 5;
/** Some faults outlast a lock and a registration. */
const FAULT_MS_MAX = 25_000;
/** A new copy that never answers has failed after a minute. Five turns follow. */
const SOON = { limitMs: 120_000, everyMs: 100 };

const RUNS = new WeakMap<Ledger, { readonly copies: readonly Copy[]; readonly judging: Promise<void> }>();

export const releases: Workload = {
  name: NAME,
  faultsMs: 90_000,
  async start(stage) {
    const { cluster, ledger, load, random } = stage;
    const examiner = new Examiner(NAME, stage);
    const client = await load.client({ timeoutMs: 5_000 });
    const isMute = random.chance(0.2);
    await client.put(KEY, isMute ? MUTE : "good 0");
    const endpoint = addBalancer(cluster);
    const victims = new Map<string, string>();
    const copies = Array.from({ length: COPIES }, (_, at) => {
      const name = `copy${at + 1}`;
      return new Copy(cluster, name, endpoint, random.fork(), (release) => {
        const first = victims.get(release) ?? name;
        victims.set(release, first);
        if (first !== name) cluster.world.fail(new Error(`${release} takes down ${first} and ${name}`));
      });
    });
    for (const copy of copies) void supervise(copy, random.fork());
    // The copies count as failed after a minute.
    if (isMute) await pause(70_000);
    let [count, lastGood] = [0, "good 0"];
    const [pipeline, pauseMs] = [random.fork(), random.pick([3_000, 15_000])];
    load.loop(pipeline, pauseMs, async () => {
      const next = `${pipeline.chance(0.5) ? "good" : pipeline.pick(BAD_KINDS)} ${(count += 1)}`;
      const release = pipeline.chance(0.3) ? lastGood : next;
      cluster.world.tell("client", `releases ${release}`);
      if (isGood(release)) lastGood = release;
      await examiner.ask("write", () => client.put(KEY, release));
    });
    // A wait may take longer than the load allows for an answer.
    const judge = async (): Promise<void> => {
      for (; !load.isEnding; await pause(pipeline.below(3_000)))
        await undo(stage, client, copies, await verdict(stage, client, copies));
    };
    RUNS.set(ledger, { copies, judging: judge().catch((error: unknown) => cluster.world.fail(error)) });
    const nemesis = random.fork();
    for (let nemeses = random.between(1, 3); nemeses > 0; nemeses -= 1)
      load.loop(nemesis, 8_000, () => strike(stage, copies, nemesis));
  },
  async finish(stage, client) {
    const { copies = [], judging } = RUNS.get(stage.ledger) ?? {};
    const reachesAll = async (release: string): Promise<void> => {
      await client.put(KEY, release);
      const isThrough = (): boolean => copies.every((copy) => copy.isServing && copy.release === release);
      await until(`${release} reaches all copies`, isThrough, SOON);
      const { failed, lack } = await verdict(stage, client, copies);
      if (failed !== null || lack !== null)
        throw new Error(`status denies ${release}: ${failed?.why ?? lack}`);
    };
    await reachesAll("good at last");
    const crashing = stage.random.pick(copies);
    const starts = crashing.starts.length;
    crashing.crashProgram();
    await pause(500);
    if (await undo(stage, client, copies, await verdict(stage, client, copies)))
      throw new Error("status advises undoing a release that the fleet has taken");
    await until("the copy is back", () => crashing.starts.length > starts && crashing.isServing, SOON);
    await pause(FLEET.minUptimeMs);
    await reachesAll("good at last");
    // An outage begins just as the first copy has restarted, so that it cannot pass the turn on.
    const outage = until(
      "a copy restarts",
      () => copies.some(({ release }) => release === "good again"),
      SOON,
    );
    await Promise.all([outage.then(() => cut(stage, copies, false, FAULT_MS_MAX)), reachesAll("good again")]);
    const { revision } = await client.put(KEY, `${stage.random.pick(BAD_KINDS)} at last`);
    const look = await verdict(stage, client, copies);
    const { failed, settings } = look;
    // A wrapper that dies with its program cannot say so, and the wait then ends in a standstill.
    if (failed === null && !settings.values.get("RELEASE")?.startsWith("kill"))
      throw new Error("status names no failed copy");
    if ((await revisionOf(client, FLEET.prefix, settings)) !== revision)
      throw new Error("status names a wrong undo");
    if (failed !== null && (await wayBack(client, FLEET.prefix, look, revision)) === null)
      throw new Error("status advises no undo");
    // The failing copy loses its lock.
    await cut(
      stage,
      copies.filter(({ isServing }) => !isServing),
      false,
      FAULT_MS_MAX,
    );
    await undo(stage, client, copies, look);
    await reachesAll("good again");
    await judging;
    for (const copy of copies) copy.machine.process?.stall(Infinity);
    // The leases of the copies would otherwise expire while the replicas are compared.
    await until("the copies are gone", async () => (await client.count({ prefix: FLEET.lock })) === 0, SOON);
  },
  judge: judgedAtOnce,
};

async function supervise(copy: Copy, random: Random): Promise<void> {
  for (; ; await pause(random.magnitude(500, 15_000))) copy.supervise();
}

/** Runs `config status --wait`, and compares its verdict with what the programs have done. */
async function verdict({ cluster }: Stage, client: Client, copies: readonly Copy[]): Promise<Rollout> {
  const looksAtMs = [cluster.world.nowMs];
  const look = await awaitRollout(client, { ...FLEET, copies: COPIES }, () =>
    looksAtMs.push(cluster.world.nowMs),
  );
  const { failed, lack, settings } = look;
  const release = settings.values.get("RELEASE") ?? "";
  cluster.world.tell("client", `status of ${release}: ${failed?.name ?? lack ?? "through"}`);
  if (failed !== null) {
    const blamed = copies.find(({ machine }) => failed.name.startsWith(machine.name));
    if (blamed?.failures.has(release) !== true)
      throw new Error(`status blames ${failed.name} for ${release}`);
  } else if (lack === null) {
    const sinceMs = looksAtMs.at(-2) ?? 0;
    const hasRun = ({ starts }: Copy): boolean =>
      starts.some((start, at) => start.release === release && (starts[at + 1]?.atMs ?? Infinity) >= sinceMs);
    if (!isGood(release) || !copies.every(hasRun))
      throw new Error(
        `status takes ${release} for through, but the copies have ${copies.map((one) => one.release).join()}`,
      );
  }
  return look;
}

/** Runs the undo that the status prints, and checks where it leads. Returns false if there is none. */
async function undo(
  { cluster }: Stage,
  client: Client,
  copies: readonly Copy[],
  look: Rollout,
): Promise<boolean> {
  const back = await wayBack(
    client,
    FLEET.prefix,
    look,
    await revisionOf(client, FLEET.prefix, look.settings),
  );
  if (back === null) return false;
  const releaseAt = async (revision: number) => (await client.get(KEY, { revision }))?.text() ?? "";
  const check = (release: string): string => {
    if (copies.some(({ proven }) => proven.has(release))) return release;
    throw new Error(`the undo leads to "${release}", with which no copy was up`);
  };
  const { writtenAt } = look.settings;
  try {
    const release = check(await releaseAt(back.good));
    cluster.world.tell("client", `goes back to ${release}`);
    if (back.isUndo)
      for (const revision of (await client.undo(back.good + 1)).revisions) check(await releaseAt(revision));
    else await client.txn().if(compare(KEY).modRevision.equals(writtenAt)).then(put(KEY, release)).commit();
  } catch (error) {
    // Only a release that has come after the status may stand in the way.
    const isOvertaken = (error as { code?: string }).code === "UNDO_CONFLICT" && writtenAt === back.good + 1;
    if (!isOvertaken && !willPass(error, "stale")) throw error;
  }
  return true;
}

async function cut(
  { cluster }: Stage,
  copies: readonly Copy[],
  isOnlyReplies: boolean,
  ms: number,
): Promise<void> {
  const { network } = cluster.world;
  const links = copies.flatMap(({ machine }) =>
    [...network.machines.values()].flatMap((other) => [
      { from: other, to: machine },
      ...(isOnlyReplies ? [] : [{ from: machine, to: other }]),
    ]),
  );
  const ends = links.map((link) => network.impair({ ...link, lane: null, delayMs: Infinity }));
  await pause(ms);
  for (const end of ends) end();
}

/** Strikes one copy, or cuts all of them off as an outage does. Half of the faults aim at the latest start. */
async function strike(stage: Stage, copies: readonly Copy[], random: Random): Promise<void> {
  const [latest] = copies.toSorted((a, b) => (b.starts.at(-1)?.atMs ?? 0) - (a.starts.at(-1)?.atMs ?? 0));
  const copy = random.chance(0.5) ? (latest as Copy) : random.pick(copies);
  const ms = random.below(FAULT_MS_MAX);
  const freeze = (): Promise<void> => {
    copy.machine.process?.stall(ms);
    return pause(ms);
  };
  const [name, act] = random.pick<[string, () => unknown]>([
    ["is cut off", () => cut(stage, [copy], false, ms)],
    ["gets no replies", () => cut(stage, [copy], true, ms)],
    ["and all others are cut off", () => cut(stage, copies, random.chance(0.5), ms)],
    ["is frozen", freeze],
    ["is killed", () => copy.machine.process?.kill()],
    ["loses power", () => copy.machine.losePower()],
    ["gets SIGTERM", () => copy.terminate()],
    ["loses its program", () => copy.crashProgram()],
  ]);
  stage.cluster.world.tell("fault", `${copy.machine.name} ${name} (${ms} ms)`);
  await act();
}
