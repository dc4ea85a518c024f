// Works out this node's one current condition, such as "starting", "healing" or "voter", and the reason for it (C30).
// The table in base/conditions.ts then says which calls the node serves and which health probes pass.
import { clearTimeout, delay, performance, setTimeout } from "@raftkv/base/timers";
import { CONDITIONS } from "../base/conditions.js";
import type { Calls, Condition, ConditionName } from "../base/conditions.js";
import { lagText } from "../base/lag.js";
import { CANNOT_REPLAY, NOT_REPLAYED, unavailable } from "../base/refusals.js";
import type { RequestRefusal } from "../base/refusals.js";
import type { Group } from "../group/group.js";
import { WITHOUT_MAJORITY } from "../group/members/automatic-changes.js";
import { whyReceiving } from "../group/serving.js";
import { whyNotFormed, whyRefused } from "../peer/formation/why-not-formed.js";
import { Reached } from "./reached.js";
import type { ReachedSource } from "./reached.js";
import { codeOf } from "./status.js";
import type { StatusSource } from "./status.js";

const POLL_MS = 10;
const CONFIRM_MS = 1_000;
/** "starting" ends after this many election timeouts without progress, because serializable reads need no leader. */
const ELECTIONS_MAX = 3;
const CANNOT_START =
  "so this node could not start again: put the file back, or save a snapshot and replace the member";

export interface ConditionFacts extends ReachedSource, Pick<StatusSource, "failure" | "options" | "serving"> {
  readonly whyClone: () => string | null;
  readonly missingFile: () => Promise<string | null>;
  readonly isStopping: () => boolean;
  /** Removes stored keys from a message, because clients without a login can see it. */
  readonly forAnybody: (report: string) => string;
}

/** `calls` is the cheapest check, `now` uses all that this node knows, and `probe` also asks other nodes. */
export class NodeCondition {
  readonly #facts: ConditionFacts;
  readonly #reached: Reached;
  #hasStarted = false;
  /** The applied index at the last tick, and when a starting node gives up waiting unless that index rises. */
  #progress = { index: -1, giveUpAtMs: Infinity };
  #hasGivenUp = false;
  /** All probes share one search for a missing file, so that a hung disk holds only one thread of the pool. */
  #search: Promise<string | null> | null = null;

  constructor(facts: ConditionFacts) {
    this.#facts = facts;
    this.#reached = new Reached(facts);
  }

  /**
   * The calls that the node serves now. A node without a leader can serve only "local" calls, but this still says
   * "all", because a call that needs a leader finds out by itself that there is none.
   */
  get calls(): Calls {
    const outage = this.#outage();
    return outage === null ? "all" : CONDITIONS[outage].calls;
  }

  /** Whether this node's new cluster still lacks its users or its jump in revisions (A12, B9). */
  get isOpening(): boolean {
    return !this.#hasStarted && this.#facts.serving()?.group.isOpening === true;
  }

  /** Explains why the node serves no data, for a refused call. */
  get whyNot(): string {
    const { name, reason } = this.now();
    if (name === "healing") return `this node does not serve for now: ${reason}`;
    return name === "failed" || name === "copy" ? `this node does not serve: ${reason}` : reason;
  }

  /** Lets a starting node give up waiting once its applied index has stopped rising. */
  tick(nowMs: number): void {
    if (this.#hasStarted || this.#hasGivenUp) return;
    const { options, serving } = this.#facts;
    const index = serving()?.group.appliedIndex ?? 0;
    const waitMs = Math.min(ELECTIONS_MAX * options.electionTimeoutMs, options.requestTimeoutMs);
    // The index also stands still while the fetching of a backlog holds the replay back (R42).
    if (index !== this.#progress.index || serving()?.group.isApplying === true)
      this.#progress = { index, giveUpAtMs: nowMs + waitMs };
    else this.#hasGivenUp = nowMs >= this.#progress.giveUpAtMs;
  }

  /** Returns the condition without asking another node. `isConfirmed` says whether a leader has just confirmed a read. */
  now(isConfirmed?: boolean): Condition {
    const { failure, forAnybody, formation, serving, whyClone } = this.#facts;
    // `outage` is null if the node serves its data, and `group` is undefined until its Raft group runs.
    const [outage, error, group] = [this.#outage(), failure(), serving()?.group];
    if (error !== null) return { name: "failed", code: codeOf(error), reason: forAnybody(error.message) };
    if (outage === "copy") return { name: outage, code: "RUNS_FROM_COPY", reason: whyClone() ?? "" };
    // A node that the others refuse is in one of four conditions:
    //                                                   serves its data   serves none
    //   they will accept it by themselves (isWaiting)   "contested"       "waiting", if it has no group
    //   they need an operator                           "excluded"        "refused"
    const refusal = isConfirmed === true || outage === "starting" ? null : formation.refusal;
    if (refusal?.isWaiting === false) {
      const reason = whyRefused(formation, refusal);
      return { name: outage === null ? "excluded" : "refused", code: refusal.code, reason };
    }
    if (group === undefined)
      return { name: refusal === null ? (outage ?? "forming") : "waiting", reason: whyNotFormed(formation) };
    if (outage === null && refusal !== null) return { name: "contested", reason: refusal.message };
    const receiving = whyReceiving(group);
    if (outage === "healing")
      return {
        name: outage,
        reason: `${forAnybody(group.healing?.reason ?? "")}${receiving ? `; ${receiving}` : ""}`,
      };
    if (outage !== null || receiving !== null || !(isConfirmed ?? group.leader !== null))
      return { name: outage ?? "behind", reason: receiving ?? this.#whyUnconfirmed(group) };
    return this.#asMember(group);
  }

  /** Returns the condition after trying a read that a majority confirms. `isThorough` also checks files and links. */
  async probe(isThorough = false): Promise<Condition> {
    const group = this.#facts.serving()?.group;
    const outage = this.#outage();
    const mayRead = group !== undefined && (outage === null || outage === "starting") && !whyReceiving(group);
    const condition = this.now(mayRead && (await confirmsRead(group)));
    // The further checks can only make `raftkv health` fail, so they are skipped if it fails already (`command`).
    if (!isThorough || !CONDITIONS[condition.name].command) return condition;
    const file = await (this.#search ??= this.#facts.missingFile().finally(() => (this.#search = null)));
    if (file !== null) return { name: "incomplete", reason: `${file} is missing, ${CANNOT_START}` };
    const reason = condition.name === "voter" ? await this.#reached.whyNot() : null;
    return reason === null ? condition : { name: "unreached", reason };
  }

  /** Waits until a restarted node has applied its own log again. Returns a refusal if it cannot do so in time (S3). */
  async whenReplayed(): Promise<RequestRefusal | null> {
    const { formation, options, serving } = this.#facts;
    const endMs = performance.now() + options.requestTimeoutMs;
    // A node that has given up waiting for a leader replays its log after "starting".
    while (this.calls === "later" || (this.calls === "all" && serving()?.group.isReplayDue === true)) {
      if (this.calls === "all" && serving()?.group.leader === null)
        return formation.refusal === null ? CANNOT_REPLAY : unavailable(this.whyNot);
      if (performance.now() >= endMs) return this.calls === "later" ? unavailable(this.whyNot) : NOT_REPLAYED;
      await delay(POLL_MS);
    }
    return null;
  }

  /** Returns the condition that keeps the node from serving its data, or null. */
  #outage(): ConditionName | null {
    const { failure, formation, serving, whyClone } = this.#facts;
    if (failure() !== null) return "failed";
    if (whyClone() !== null) return "copy";
    const group = serving()?.group;
    if (group === undefined) return formation.formed ? "starting" : "forming";
    if (group.healing?.isUnderWay === true) return "healing";
    if (this.isOpening) return "forming";
    this.#endStartIfOver(group);
    return this.#hasStarted ? null : "starting";
  }

  /** Ends the start for good, so that a node which loses its leader later is "behind", and not "starting" again. */
  #endStartIfOver(group: Group): void {
    this.#hasStarted ||=
      this.#hasGivenUp ||
      (group.leader !== null && (!group.isReplayDue || group.data?.snapshots.awaitsLeader === true));
  }

  #asMember(group: Group): Condition {
    const { formation, isStopping, options } = this.#facts;
    if (formation.isVoter)
      return isStopping()
        ? { name: "stopping", reason: "this node is stopping" }
        : { name: "voter", reason: "" };
    const own = group.members.list().find(({ name }) => name === options.name);
    const isPermanent = own?.role === "learner" && !own.willVote;
    return { name: isPermanent ? "learner" : "joining", reason: "this member is not a voter" };
  }

  #whyUnconfirmed({ lag, leader }: Group): string {
    const { formation } = this.#facts;
    if (lag !== null && leader !== null) return `this node is ${lagText(lag)}`;
    const emptyNodes = formation.members.flatMap(({ name }) =>
      formation.successorOf(name) === null ? [] : name,
    );
    if (emptyNodes.length === 0 || leader !== null) return "no leader confirmed a read";
    return `no leader confirmed a read. The empty nodes (${emptyNodes.join(", ")}) cannot join, because ${WITHOUT_MAJORITY}`;
  }
}

function confirmsRead(group: Group): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => resolve(false), CONFIRM_MS);
    const done = (confirmed: boolean): void => {
      clearTimeout(timer);
      resolve(confirmed);
    };
    const expiresAtMs = performance.now() + CONFIRM_MS;
    group.readByMajority({ expiresAtMs, granted: () => done(true), refused: () => done(false) });
  });
}
