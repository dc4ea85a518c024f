import type { Message, RaftEvent, RaftStatus, ServerId } from "../../../dist/core/index.js";
import type { Command } from "../entry.js";
import { check } from "../failure.js";
import type { Observed } from "./observed.js";
import { isOnMajority } from "./committed.js";

/** The number of fast campaigns allowed after losing a leader: the first, plus retries if no candidate wins. */
const FAST_CAMPAIGNS = 4;

interface Timer {
  /** Whether the store was damaged during this wait, which lengthens the timeout (R26). */
  wasDamaged?: boolean;
  /** The ticks since the last event that must restart the election timer. */
  sinceRestart: number;
  /** The ticks since the last event that may restart the election timer. */
  sinceExcuse: number;
  /** The remaining campaigns that may start without a full election timeout, after losing the leader (R4). */
  fastCampaigns: number;
  /** Whether the server has not campaigned since it last heard from a leader. */
  isFirst: boolean;
  /** The ticks since each peer last responded to this leader. */
  readonly heard: Map<ServerId, number>;
}

/** Checks from outside which events restart the election timer (R2, R6), and the leader's quorum check (R7). */
export class TimerChecks {
  readonly #electionTimeoutTicks: number;
  readonly #timers = new Map<number, Timer>();

  constructor(electionTimeoutTicks: number) {
    this.#electionTimeoutTicks = electionTimeoutTicks;
  }

  started(server: Observed): void {
    this.#timers.set(server.number, {
      sinceRestart: 0,
      sinceExcuse: 0,
      fastCampaigns: 0,
      isFirst: false,
      heard: new Map(),
    });
  }

  stepped(server: Observed, event: RaftEvent<Command>, before: RaftStatus, after: RaftStatus): void {
    const timer = this.#timers.get(server.number);
    if (timer === undefined) return;
    if (event.kind === "tick") {
      timer.sinceRestart += 1;
      // The timer is suspended until the candidate's own vote is durable, and during a lease promise (R1, R19).
      const waits = after.role === "candidate" && after.durableTerm !== after.currentTerm;
      if (!waits && after.promisedUntilMicros <= server.clockMicros) timer.sinceExcuse += 1;
    }
    if (event.kind === "connectionLost") {
      const usesLeases = (before.configuration.lease ?? null) !== null;
      if (!usesLeases && before.leader === event.peer) timer.fastCampaigns = FAST_CAMPAIGNS;
      check(
        !usesLeases || after.electionTimeoutTicks === before.electionTimeoutTicks,
        "a dropped connection changes nothing while leases are in use (R4, R19)",
        () => `${server.id} would campaign after ${after.electionTimeoutTicks} ticks`,
      );
    }
    if (event.kind === "restarted" && (before.configuration.lease ?? null) === null)
      timer.fastCampaigns = FAST_CAMPAIGNS;
    if (event.kind === "receive" && mayCampaignInstead(event.message, before))
      timer.fastCampaigns = Math.max(1, timer.fastCampaigns);
    if (event.kind === "receive") this.#received(timer, event.message, after);
    if (event.kind === "tick" && hasCampaigned(before, after)) {
      check(
        timer.fastCampaigns > 0 || timer.sinceRestart >= this.#electionTimeoutTicks,
        "nobody campaigns before an election timeout has passed (R4, R6)",
        () =>
          `${server.id} campaigns after ${timer.sinceRestart} ticks, the timeout is ${this.#electionTimeoutTicks}`,
      );
      followed(timer, after);
      timer.fastCampaigns -= timer.fastCampaigns > 0 ? 1 : 0;
      timer.sinceRestart = 0;
      timer.sinceExcuse = 0;
    }
    if (after.role === "candidate" && before.currentTerm < after.currentTerm) {
      followed(timer, after);
      timer.sinceRestart = 0;
      timer.sinceExcuse = 0;
    }
    if (after.role === "leader") {
      timer.fastCampaigns = 0;
      timer.isFirst = false;
    }
    if (after.role === "leader") this.#leads(server, timer, event, before, after);
    else if (before.role === "leader") {
      timer.sinceRestart = 0;
      timer.sinceExcuse = 0;
    }
  }

  turnEnded(server: Observed, status: RaftStatus): void {
    const timer = this.#timers.get(server.number);
    if (timer !== undefined && status.role !== "leader") this.#waits(server, timer, status);
  }

  /** A repeated campaign does not change the role, so it is visible only in the requests. */
  leaves(server: Observed, message: Message): void {
    if (message.kind !== "preVoteRequest" && message.kind !== "voteRequest") return;
    const timer = this.#timers.get(server.number);
    if (timer !== undefined) timer.sinceExcuse = 0;
  }

  #received(timer: Timer, message: Message, after: RaftStatus): void {
    if (message.term !== after.currentTerm) return;
    switch (message.kind) {
      case "appendRequest":
      case "heartbeatRequest":
      case "commitNotice":
      case "installSnapshot":
        timer.fastCampaigns = 0;
        timer.isFirst = true;
        timer.sinceRestart = 0;
        timer.sinceExcuse = 0;
        return;
      case "voteRequest":
        if (after.votedFor === message.from) timer.sinceExcuse = 0;
        return;
      case "appendResponse":
      case "heartbeatResponse":
        timer.heard.set(message.from, 0);
        return;
      default:
        return;
    }
  }

  #leads(
    server: Observed,
    timer: Timer,
    event: RaftEvent<Command>,
    before: RaftStatus,
    after: RaftStatus,
  ): void {
    if (before.role !== "leader") {
      timer.heard.clear();
      for (const { id } of after.progress) timer.heard.set(id, 0);
      return;
    }
    if (event.kind !== "tick") return;
    const limit = this.#electionTimeoutTicks;
    for (const { id } of after.progress) if (!timer.heard.has(id)) timer.heard.set(id, 0);
    for (const [peer, ticks] of timer.heard) timer.heard.set(peer, ticks + 1);
    check(
      isOnMajority(
        after.configuration,
        (id) => id === server.id || (timer.heard.get(id) ?? Infinity) <= limit,
      ),
      "a leader that hears no majority steps down (R7)",
      () => `${server.id} still leads term ${after.currentTerm} after ${limit} ticks`,
    );
  }

  #waits(server: Observed, timer: Timer, after: RaftStatus): void {
    const { voters, outgoing } = after.configuration;
    timer.wasDamaged = after.isStoreDamaged || (timer.wasDamaged === true && timer.sinceExcuse > 0);
    if (!voters.includes(server.id) && !outgoing.includes(server.id)) return;
    check(
      timer.sinceExcuse <=
        (2 + 10 - server.priority + (server.isWitness || timer.wasDamaged ? 1 : 0)) *
          this.#electionTimeoutTicks +
          1,
      "only a leader's messages and a granted vote restart the election timer (R2, R6)",
      () => `${server.id} has not campaigned for ${timer.sinceExcuse} ticks`,
    );
  }
}

/** After the first campaign to replace a lost leader, fast retries are allowed unless leases are on (R19). */
function followed(timer: Timer, { configuration }: RaftStatus): void {
  if (timer.isFirst && (configuration.lease ?? null) === null) timer.fastCampaigns = FAST_CAMPAIGNS;
  timer.isFirst = false;
}

/** Whether a server without a leader is asked for a pre-vote by a shorter log (R2). */
export function mayCampaignInstead(message: Message, { lastIndex, lastTerm, leader }: RaftStatus): boolean {
  if (message.kind !== "preVoteRequest" || leader !== null) return false;
  return message.lastLogTerm === lastTerm ? message.lastLogIndex < lastIndex : message.lastLogTerm < lastTerm;
}

function hasCampaigned(before: RaftStatus, after: RaftStatus): boolean {
  if (after.role === "preCandidate") return before.role !== "preCandidate";
  return (
    after.role !== "follower" && after.currentTerm > before.currentTerm && before.role !== "preCandidate"
  );
}
