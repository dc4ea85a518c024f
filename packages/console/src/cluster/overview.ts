import { CLOCK_TOLERANCE_MS } from "@raftkv/fsm";
import type { MemberVitals, Service } from "@raftkv/node";
import { backupOf } from "@raftkv/node/internal/light";
import { performance } from "@raftkv/base/timers";
import { Curves, KEPT_SECONDS } from "./curves.js";
import type { Vitals } from "./curves.js";
import { certificateEndMs, diagnose } from "./findings.js";
import { membersOf } from "./members.js";
import type { Member } from "./members.js";

/** This is a little less than the pages' interval, so that a single page gets new figures at every poll. */
const FRESH_MS = 1_900;
/** A busy member may miss a deadline. Its last report stands in for this long, so that its row does not flicker. */
const STALE_REPORT_MS = 3_000;
/** A second is complete once every member's clock has passed it, and the clocks may differ by this much. */
const SKEW_MS = 500;
/** Each gathering repeats this many seconds of the one before. */
const OVERLAP_SECONDS = 2;

/**
 * Gathers the members' vitals for all pages of one node, and only while a page asks. A member's vitals are its status
 * and one sample for each recent second, from which `Curves` computes the points of the charts.
 *
 * A "gathering" asks all members for the seconds since the previous one. It is identified by its start, both on the
 * monotonic clock (`atMs`) and on the wall clock (`stampMs`). A page sends the stamp back to get only newer points.
 */
export class Overview {
  readonly #service: Pick<Service, "options" | "vitals">;
  readonly #curves = new Curves();
  /** Each member's last report, with the `atMs` of the gathering that got it. */
  readonly #lastAnswers = new Map<string, { readonly answer: MemberVitals; readonly atMs: number }>();
  #lastGathering: { readonly atMs: number; readonly state: Promise<ClusterState> } | null = null;
  /** Whether the next gathering asks for all kept seconds. A member that returns may have samples from its absence. */
  #needsAllSeconds = true;

  constructor(service: Pick<Service, "options" | "vitals">) {
    this.#service = service;
  }

  /** Returns the cluster's state, with the points that have changed since the result whose `stampMs` is given. */
  async since(stampMs: number) {
    const atMs = performance.now();
    if (this.#lastGathering === null || atMs - this.#lastGathering.atMs >= FRESH_MS)
      this.#lastGathering = { atMs, state: this.#gather(atMs, this.#lastGathering?.atMs ?? -Infinity) };
    const state = await this.#lastGathering.state;
    // A stamp from the future was made by another node behind the same proxy, or before the clock was set back.
    return { ...state, points: this.#curves.pointsSince(stampMs > state.stampMs ? 0 : stampMs) };
  }

  async #gather(atMs: number, previousMs: number): Promise<ClusterState> {
    const missedSeconds = this.#needsAllSeconds ? Infinity : Math.ceil((atMs - previousMs) / 1000);
    const seconds = Math.min(KEPT_SECONDS, missedSeconds + OVERLAP_SECONDS);
    const stampMs = Date.now();
    const lastSecond = Math.floor((stampMs - SKEW_MS) / 1000) - 1;
    const freshAnswers = await this.#service.vitals(seconds + OVERLAP_SECONDS);
    const reports = new Map<string, Vitals>();
    this.#needsAllSeconds = false;
    const answers = freshAnswers.map((answer) => this.#bridgeIfLate(answer, atMs));
    for (const answer of freshAnswers) {
      if (answer.state !== "answered") continue;
      const hasMissedPrevious = this.#lastAnswers.get(answer.name)?.atMs !== previousMs;
      if (hasMissedPrevious && seconds < KEPT_SECONDS) this.#needsAllSeconds = true;
      this.#lastAnswers.set(answer.name, { answer, atMs });
      reports.set(answer.name, answer.vitals);
    }
    this.#curves.update(reports, { fromSecond: lastSecond - seconds, lastSecond, stampMs });
    return stateOf(membersOf(answers), this.#curves, this.#service.options, stampMs);
  }

  /** Replaces the answer of a member that has missed the deadline by its last report, if that is recent. */
  #bridgeIfLate(answer: MemberVitals, atMs: number): MemberVitals {
    const last = this.#lastAnswers.get(answer.name);
    if (answer.state !== "late" || last === undefined) return answer;
    return atMs - last.atMs < STALE_REPORT_MS ? last.answer : answer;
  }
}

type ClusterState = ReturnType<typeof stateOf>;

function stateOf(
  members: readonly Member[],
  curves: Curves,
  { auto, name }: Service["options"],
  stampMs: number,
) {
  return {
    stampMs,
    node: name,
    ...diagnose({
      members,
      node: name,
      isAuto: auto === true,
      writesPerSecond: curves.writes,
      nowMs: stampMs,
    }),
    members: members.map(rowOf),
    store: storeOf(members),
    backup: backupOf(members.flatMap(({ vitals }) => vitals?.status ?? [])),
    marks: curves.marks,
  };
}

function rowOf(member: Member) {
  const { client, clockAheadMs, isWitness, lag, name, role, state, vitals } = member;
  const figures = vitals && {
    diskFreeBytes: vitals.status.diskFreeBytes,
    storeBytes: vitals.status.history?.storeBytes ?? null,
    logBytes: vitals.logBytes,
    memoryBytes: vitals.memoryBytes,
    version: vitals.status.version,
    clockAheadMs: clockAheadMs ?? 0,
    isClockWrong: Math.abs(clockAheadMs ?? 0) > CLOCK_TOLERANCE_MS,
    certificateEndMs: certificateEndMs(member),
  };
  return { name, client, role, isWitness, state, lag, figures };
}

/** Describes the leader's store, because the leader's limit is the one that applies to the history. */
function storeOf(members: readonly Member[]) {
  const withData = members.filter(({ vitals }) => vitals?.status.history);
  const status = (withData.find(({ role }) => role === "leader") ?? withData[0])?.vitals?.status;
  if (!status?.history) return null;
  const { bytes: historyBytes, keepMs, storeBytes } = status.history;
  const synced = withData
    .filter(({ vitals }) => vitals?.status.fsmSyncMode === "sync")
    .map(({ name }) => name);
  const isMixed = synced.length > 0 && synced.length < withData.length;
  const syncMode = isMixed ? `sync on ${synced.join(", ")}, and nosync on the others` : status.fsmSyncMode;
  return { keys: status.keys, revision: status.revision, storeBytes, historyBytes, keepMs, syncMode };
}
