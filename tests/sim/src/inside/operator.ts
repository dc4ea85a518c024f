import { RaftKvError } from "@raftkv/client";
import type { Client, MemberInfo } from "@raftkv/client";
import { until } from "@raftkv/kit";
import type { Random } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import type { Line, SimulatedCluster } from "@raftkv/kit/sim";
import { agrees, shown } from "./ledger/agrees.js";
import { AMPLE_LOG, drawMachine } from "./plan.js";
import type { Plan } from "./plan.js";

const ELECTED = /^info: leader in term (\d+),/;
const OUTRUN = /^warn: \w+ will need another snapshot/;
const RESTART_MS = 500;
/** A change of members must succeed within this time, which is far longer than the faults last. */
const CHANGE = { limitMs: 120_000, everyMs: 300 };

/** Does what a person and a service manager do for a cluster: restarts nodes, changes members and reads the logs. */
export class Operator {
  /** The member that was elected in the highest term. */
  leader: string | null = null;
  /** The one member whose disk may be damaged. */
  damaged: string | null = null;
  /** The member in whose store a bit has flipped. */
  flipped: string | null = null;
  /** The member whose log is damaged or gone. */
  lost: string | null = null;
  /** The member whose log is damaged or gone, and whose node is to come back by itself with --auto. */
  returning: string | null = null;
  /** From this time on, the operator raises a limit that keeps a member from catching up. */
  raisesLimitsFromMs = Infinity;
  readonly mayRunOutOfSpace = new Set<string>();
  /** The members whose log is new, and has no group yet. */
  readonly newcomers = new Set<string>();
  readonly #cluster: SimulatedCluster;
  readonly #plan: Plan;
  readonly #random: Random;
  readonly #leaders = new Map<number, string>();
  readonly #leaving = new Set<string>();
  readonly #awaitingLeader: ((name: string) => void)[] = [];
  #term = 0;
  #count: number;
  #isChanging = false;
  /** With --auto, the leader may replace a lost member by itself once a further member with data votes. */
  #mayBeReplaced = false;

  constructor(cluster: SimulatedCluster, plan: Plan, random: Random) {
    this.#cluster = cluster;
    this.#plan = plan;
    this.#random = random;
    this.#count = cluster.names.length;
    cluster.onFailed = (name, error) => this.#failed(name, error);
  }

  read({ source, text }: Line): void {
    const { world } = this.#cluster;
    if (text.startsWith("fatal") && !this.#isExcused(source, text))
      world.fail(new Error(`${source}: ${text}`));
    // Healing would otherwise hide every bug that corrupts a store.
    if (text.startsWith("error: this node has stopped serving") && source !== this.flipped)
      world.fail(new Error(`${source} has damaged its own store: ${text}`));
    // The fallback to records would likewise hide a bug that makes every copy invalid (S22).
    if (this.flipped === null && /^warn: a snapshot was thrown away: .*expected/.test(text))
      world.fail(new Error(`${source} has got a damaged snapshot: ${text}`));
    if (source === this.lost && !this.#mayBeReplaced && text.startsWith("info: the cluster has formed"))
      world.fail(new Error(`${source} takes part although it has lost its log`));
    if (world.nowMs >= this.raisesLimitsFromMs && OUTRUN.test(text)) this.#keepMoreLog(source);
    if (/^info: opened the log: .* epoch 1$/.test(text)) this.newcomers.add(source);
    if (text.startsWith("info: opened group")) this.newcomers.delete(source);
    const term = Number(ELECTED.exec(text)?.[1] ?? 0);
    if (term === 0) return;
    const other = this.#leaders.get(term) ?? source;
    if (other !== source) world.fail(new Error(`${other} and ${source} both lead in term ${term}`));
    this.#leaders.set(term, source);
    if (term <= this.#term) return;
    [this.#term, this.leader] = [term, source];
    for (const resolve of this.#awaitingLeader.splice(0)) this.#cluster.driver.post(() => resolve(source));
  }

  /** Resolves with the next member to be elected. */
  nextLeader(): Promise<string> {
    return new Promise((resolve) => this.#awaitingLeader.push(resolve));
  }

  /** Starts a member unless it runs or has been removed. */
  revive(name: string): void {
    if (this.#cluster.machines.get(name)?.process === null) this.#cluster.launch(name);
  }

  /** Runs a change of members, unless another one is in progress. */
  async change(act: () => Promise<void>): Promise<void> {
    if (this.#isChanging) return;
    this.#isChanging = true;
    await act();
    this.#isChanging = false;
  }

  async replace(name: string, prefersAddingFirst: boolean): Promise<void> {
    const isWitness = this.#cluster.settings.get(name)?.witness === true;
    // Witnesses must stay fewer than half of the voters.
    const isAddedFirst = this.#plan.cluster.witnesses > 0 ? !isWitness : prefersAddingFirst;
    this.#cluster.world.tell(
      "fault",
      `${name} is replaced, ${isAddedFirst ? "after" : "before"} its successor is added`,
    );
    this.#mayBeReplaced = this.#plan.isAuto && isAddedFirst;
    if (isAddedFirst) await this.add(isWitness);
    await this.remove(name);
    this.#mayBeReplaced = false;
    if (!isAddedFirst) await this.add(isWitness);
  }

  /** Lets an empty node take a member's place with `members.replace`. */
  async replaceInPlace(name: string): Promise<void> {
    const cluster = this.#cluster;
    cluster.world.tell("fault", `${name} is replaced in place`);
    cluster.wipe(name);
    cluster.configure(name, { init: false, join: true });
    this.lost = null;
    // Another fault may start the empty node early. Repeating a replacement whose answer was lost would remove it again.
    let lostId: string | null | undefined;
    await this.#insist(`${name} is replaced`, async ({ members }) => {
      const listedId = (await members.list()).find((member) => member.name === name)?.serverId;
      lostId ??= listedId;
      if (listedId === lostId) await members.replace(name);
      return true;
    });
    this.revive(name);
    await this.#awaitVote(name);
  }

  async add(witness: boolean): Promise<void> {
    const cluster = this.#cluster;
    const name = `n${(this.#count += 1)}`;
    const initialCluster = cluster.names.map((other) => `${other}=${cluster.peer(other)}`).join(",");
    drawMachine(cluster.plan(name, { join: true, witness, initialCluster }), this.#random, this.#plan);
    const [learner, isMistyped] = [this.#takesStep(0.4), this.#takesStep(0.3)];
    const peer = cluster.peer(name);
    if (!isMistyped && this.#random.chance(0.5)) this.revive(name);
    await this.#insist(`${name} is added`, async ({ members }) => {
      const list = await members.add(name, {
        peer: isMistyped ? peer.replace(/\d+$/, "1") : peer,
        witness,
        learner,
      });
      return !learner || this.#demand(list, name, { willVote: false, witness });
    });
    if (isMistyped)
      await this.#insist(`${name} gets its address`, async ({ members }) =>
        this.#demand(await members.update(name, { peer }), name, { peer }),
      );
    this.revive(name);
    if (learner) await this.#promote(name);
    await this.#awaitVote(name);
  }

  /**
   * Raises a tiny --log-keep-snapshot-bytes and restarts the node, as its warning advises. Waiting does not help, because
   * idle sessions and schedules write even while the load rests.
   */
  #keepMoreLog(name: string): void {
    const cluster = this.#cluster;
    const limit = cluster.settings.get(name)?.logKeepSnapshotBytes;
    if (limit === undefined || limit === AMPLE_LOG) return;
    cluster.configure(name, { logKeepSnapshotBytes: AMPLE_LOG });
    cluster.driver.post(() => {
      if (!cluster.machines.has(name)) return;
      cluster.world.tell("fault", `${name} is restarted with --log-keep-snapshot-bytes ${AMPLE_LOG}`);
      cluster.kill(name);
      this.revive(name);
    });
  }

  #takesStep(chance: number): boolean {
    return this.#plan.isBrief || this.#random.chance(chance);
  }

  async #promote(name: string): Promise<void> {
    const force = this.#takesStep(0.5);
    await this.#insist(`${name} is promoted`, async ({ members }) => {
      const list = await members.promote(name, { force }).catch((error: RaftKvError) => {
        throw force && error.code === "QUORUM_AT_RISK"
          ? new Error(`force has no effect: ${error.message}`)
          : error;
      });
      return this.#demand(list, name, { role: "voter" });
    });
  }

  #demand(list: readonly MemberInfo[], name: string, expected: Partial<MemberInfo>): true {
    if (
      agrees(
        expected,
        list.find((member) => member.name === name),
      )
    )
      return true;
    throw new Error(`${name} must have ${shown(expected)}, but the members are ${shown(list)}`);
  }

  async remove(name: string): Promise<void> {
    const cluster = this.#cluster;
    this.#leaving.add(name);
    await this.#insist(`${name} is removed`, async ({ members }) => {
      if ((await members.list()).some((member) => member.name === name)) await members.remove(name);
      return true;
    });
    // A removed node that still runs, and may not know of its removal, must do no harm.
    await pause(this.#random.magnitude(1, 2_000));
    cluster.kill(name);
    cluster.machines.delete(name);
  }

  #awaitVote(name: string): Promise<void> {
    return this.#insist(`${name} gets its vote`, async ({ members }) =>
      (await members.list()).some((member) => member.name === name && member.role === "voter"),
    );
  }

  async #insist(what: string, act: (client: Client) => Promise<boolean>): Promise<void> {
    const look = async (): Promise<boolean> => {
      const client = await this.#cluster.connect({ timeoutMs: 3_000, sessions: false });
      try {
        return await act(client);
      } catch (error) {
        if (!(error instanceof RaftKvError)) this.#cluster.world.fail(error);
        throw error;
      } finally {
        await client.close();
      }
    };
    await until(what, look, CHANGE);
  }

  #isExcused(name: string, text: string): boolean {
    // A node with a damaged log exits if it finds too few other members, and tries again at its next start.
    if (name === this.returning && /^(?:WAL|LOG)_CORRUPT/.test(text)) return true;
    return this.mayRunOutOfSpace.has(name) && /ENOSPC|No space left/i.test(text);
  }

  #failed(name: string, error: unknown): void {
    const { driver, world } = this.#cluster;
    const { code, message, stack } = error as NodeJS.ErrnoException;
    world.tell(name, `the process ends with ${code}: ${message}`);
    if (code === "REMOVED" && this.#leaving.has(name)) return;
    if ((code === "WAL_CORRUPT" || code === "LOG_CORRUPT") && name === this.lost) return;
    if (!this.#isExcused(name, `${code} ${stack}`))
      return world.fail(new Error(`${name} has failed: ${stack}`));
    driver.post(() => void pause(RESTART_MS).then(() => this.revive(name)));
  }
}
