import { CLOCK_TOLERANCE_MS } from "@raftkv/fsm";
import { until } from "@raftkv/kit";
import type { Line, SimulatedCluster } from "@raftkv/kit/sim";
import type { Ledger } from "../ledger/ledger.js";
import type { Operator } from "../operator.js";

const COMPACTED = /^info: compacted the log up to (\d+),/;
const FIRST_SNAPSHOT = /^info: the backup gets a snapshot of index (\d+), because it has none/;
const RECEIVED = /^info: (?:receiving|installed) a snapshot of index (\d+)/;
const ELECTED = /^info: leader in term/;
/** A leader that lacks the log waits at least this long for a member that has it. */
const WAIT_MS = 25_000;
const LOG_IS_GONE = /^info: the backup gets a snapshot of index (\d+), because the log that it lacks is gone/;
const RESTORING = /it is restoring cluster/;
const FAILURE = /^error: (?:the backup to|taking and pruning).*? fails: (.*)/;
/** The location's troubles and a rival's pruning may fail a task, and so may a member's full or damaged disk. */
const EXPECTED = /^\/backup cannot|took too long$|was not stored$|is missing$/;
const CATCH_UP = { limitMs: 60_000, everyMs: 50 };

const indexOf = (name: string): number => Number(/\/(\d{16})-/.exec(name)?.[1] ?? 0);

/** Judges what the members store, prune and compact while the faults strike, and the backup that they leave. */
export class BackupAudit {
  readonly #cluster: SimulatedCluster;
  readonly #ledger: Ledger;
  readonly #operator: Operator;
  /** The highest index of a log object or a snapshot that has been stored. */
  #storedIndex = 0;
  /** The highest index of a log object or a snapshot that a member has pruned. */
  #prunedIndex = 0;
  /** A full disk or a small limit has made some member give up its log this far (B4). */
  #givenUpIndex = 0;
  /** The snapshots with which a leader has begun the backup anew, and where the longest log at its disposal began. */
  readonly #beginnings: { readonly index: number; readonly logBase: number }[] = [];
  /** Each member's log begins after this index at the latest. */
  readonly #logBases = new Map<string, number>();
  /** The disks of the members that are known to vote. A member that has lost its disk may be a learner again. */
  readonly #votersDisks = new Map<string, object>();
  #electedMs = 0;

  constructor(cluster: SimulatedCluster, ledger: Ledger, operator: Operator) {
    this.#cluster = cluster;
    this.#ledger = ledger;
    this.#operator = operator;
    for (const [name, { disk }] of cluster.machines) this.#votersDisks.set(name, disk);
    cluster.backup.onPut = (name) => this.#checkApplied(name);
    cluster.backup.onRemove = (names) => this.#checkPruned(names);
    cluster.backup.onStored = (name) => {
      if (name.includes("/parts/")) return;
      this.#storedIndex = Math.max(this.#storedIndex, indexOf(name));
    };
  }

  read({ source, text }: Line): void {
    const settings = this.#cluster.settings.get(source);
    if (RESTORING.test(text)) this.#fail(`${source} restores the backup, although the cluster lives (B11)`);
    const failure = FAILURE.exec(text)?.[1] ?? null;
    const { flipped, mayRunOutOfSpace } = this.#operator;
    const isOfDisk =
      source === flipped || (mayRunOutOfSpace.has(source) && /ENOSPC|No space left/i.test(text));
    if (failure !== null && !EXPECTED.test(failure) && !isOfDisk)
      this.#fail(`the backup fails on ${source}: ${failure}`);
    if (settings === undefined || settings.witness === true) return;
    this.#noteBeginning(source, text);
    const index = Number(COMPACTED.exec(text)?.[1] ?? -1);
    if (settings.logKeepSnapshotBytes !== undefined || mayRunOutOfSpace.has(source))
      this.#givenUpIndex = Math.max(this.#givenUpIndex, index);
    else if (index >= this.#storedIndex)
      this.#fail(`${source} compacts up to ${index}, but the backup ends at ${this.#storedIndex} (B4)`);
  }

  #noteBeginning(source: string, text: string): void {
    const { machines, settings, world } = this.#cluster;
    if (ELECTED.test(text)) {
      this.#electedMs = world.nowMs;
      this.#votersDisks.set(source, this.#cluster.machine(source).disk);
    }
    const base = Number((RECEIVED.exec(text) ?? COMPACTED.exec(text))?.[1] ?? 0);
    this.#logBases.set(source, Math.max(base, this.#logBases.get(source) ?? 0));
    const [first, anew] = [FIRST_SNAPSHOT.exec(text), LOG_IS_GONE.exec(text)];
    if (first !== null) this.#beginnings.push({ index: Number(first[1]), logBase: Infinity });
    if (anew === null) return;
    const bases = [...this.#votersDisks].flatMap(([name, disk]) => {
      const isIntact = machines.get(name)?.disk === disk && name !== this.#operator.damaged;
      const isAtHand = isIntact && name !== source && settings.get(name)?.witness !== true;
      return isAtHand ? (this.#logBases.get(name) ?? 0) : [];
    });
    const hasWaited = world.nowMs - this.#electedMs >= WAIT_MS;
    this.#beginnings.push({ index: Number(anew[1]), logBase: hasWaited ? Infinity : Math.min(...bases) });
  }

  /** Waits until the backup has caught up, kills the nodes, and verifies what they have left. */
  async finish(): Promise<void> {
    const cluster = this.#cluster;
    const { backup } = cluster;
    const { index: written = 0 } = this.#ledger.steps.findLast(({ changes }) => changes.length > 0) ?? {};
    const reaches = async (): Promise<boolean> =>
      ((await backup.latest()).periods.at(-1)?.to.index ?? -1) >= written;
    await until(`the backup reaches the last write, at index ${written}`, reaches, CATCH_UP);
    for (const name of cluster.names) {
      const hasNoLag = async (): Promise<boolean> => {
        const { backup: status, witness } = await cluster.status(name);
        if (witness || (status?.lagMs === 0 && status.failure === null)) return true;
        throw new Error(JSON.stringify(status));
      };
      await until(`${name} reports a sound backup without lag (B6)`, hasNoLag, CATCH_UP);
    }
    // With a retention of seconds, a slow manifest can arrive after its parts were pruned. The next pruning removes it.
    const isTidy = (): boolean =>
      backup.bucket.changesUnderWay === 0 &&
      backup.bucket.names("/snapshots/").every((name) => indexOf(name) > this.#prunedIndex);
    await until("the location has no snapshot from before the pruned objects", isTidy, CATCH_UP);
    for (const name of cluster.names) cluster.kill(name);
    await until("the last requests have arrived", () => backup.bucket.changesUnderWay === 0);
    await this.#verify();
  }

  async #verify(): Promise<void> {
    const { backup, world } = this.#cluster;
    const { highestIndex, periods } = await backup.latest();
    const { compared, entries, problems, snapshots } = await backup.verify();
    const gaps = periods
      .map(({ to }, at) => ({ end: to.index, next: periods[at + 1]?.from.index ?? highestIndex }))
      .filter(({ end, next }) => end < next);
    const found = `${snapshots} snapshots, ${compared} compared, ${entries} entries, ${gaps.length} gaps`;
    world.tell("verdict", `backup: ${found}`);
    for (const { end, next } of gaps) {
      const isUnavoidable = this.#beginnings.some(
        ({ index, logBase }) => index > end && index <= next && logBase > end,
      );
      if (end >= this.#givenUpIndex && !isUnavoidable)
        throw new Error(`the backup has a gap from ${end} to ${next}, although a voter had that log (B4)`);
    }
    if (problems.length !== gaps.length || problems.some(({ code }) => code !== "BACKUP_GAP"))
      throw new Error(`verify finds [${problems.map(({ message }) => message).join("; ")}] in ${found}`);
  }

  #checkApplied(name: string): void {
    const { machine } = this.#cluster.world.current ?? this.#cluster.driver;
    const applied = this.#ledger.replicaOf(machine)?.store.applied.index ?? 0;
    if (indexOf(name) > applied)
      this.#fail(`${machine.name} stores ${name}, but has applied only ${applied} (B1)`);
  }

  #checkPruned(names: readonly string[]): void {
    const { backup, settings, world } = this.#cluster;
    const pruned = Math.max(0, ...names.filter((name) => !name.includes("/parts/")).map(indexOf));
    this.#prunedIndex = Math.max(this.#prunedIndex, pruned);
    if (pruned === 0) return;
    const kept = backup.bucket.names("/snapshots/").filter((name) => indexOf(name) > pruned);
    if (kept.length < 2) return this.#fail(`pruning up to ${pruned} leaves ${kept.length} snapshots (B7)`);
    // The ledger knows the times of commands only.
    const { atMs = -Infinity } =
      this.#ledger.steps.findLast(({ command, index }) => command !== null && index <= pruned) ?? {};
    const keepMs = Number(settings.get("n1")?.backupKeepMs);
    if (world.nowMs - atMs < keepMs - 2 * CLOCK_TOLERANCE_MS)
      this.#fail(`entry ${pruned} is pruned after ${Math.round(world.nowMs - atMs)} of ${keepMs} ms (B7)`);
  }

  #fail(text: string): void {
    this.#cluster.world.fail(new Error(text));
  }
}
