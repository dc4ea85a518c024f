import { simulator } from "@raftkv/base";
import type { LeaderHint, MemberInfo, MembersChange } from "@raftkv/protocol";
import { DEFAULT_RAFT_LIMITS } from "raft-ts";
import type {
  Configuration,
  LeaseSettings,
  LogIndex,
  MembershipChange,
  MembershipRefusal,
  Raft,
  RaftEvent,
  RaftStatus,
  Refusal,
  ServerId,
  Term,
  TransferRefusal,
} from "raft-ts";
import type { LogProposal } from "../writes/log-proposal.js";
import type { RequestRefusal } from "../../base/refusals.js";
import { OUTCOME_UNKNOWN, STOPPING, notLeader, unavailable } from "../../base/refusals.js";
import { AutomaticChanges } from "./automatic-changes.js";
import { isSameLease, leasesRefusal } from "./leases.js";
import type { LeasesChange } from "./leases.js";
import { planOf, removalOf } from "./plan.js";
import type { Binding } from "./plan.js";
import { REFUSALS, targetOf } from "./refusals.js";
import { membersOf, viewOf } from "./view.js";
import type { KnownMembers, MembersView } from "./view.js";

/** The interval at which the leader looks for an automatic change. */
const CHECK_MS = 100;

/** Receives the outcome of a membership change or leadership transfer, exactly once. */
export interface MembersRequester {
  /** The deadline, in monotonic milliseconds. */
  readonly expiresAtMs: number;
  /** Reports success, with the current leader and members. */
  done(leader: LeaderHint | null, members: readonly MemberInfo[]): void;
  refused(refusal: RequestRefusal): void;
}

export interface MembersOptions {
  readonly raft: Pick<
    Raft<LogProposal>,
    "isLeader" | "commitIndex" | "configuration" | "configurationIndex" | "status" | "termAt"
  >;
  readonly step: (event: RaftEvent<LogProposal>) => void;
  readonly leader: () => LeaderHint | null;
  readonly places: KnownMembers;
  readonly reaches: (id: ServerId) => boolean;
  /** How long a server must be silent before an empty one may replace it. Null without --auto. */
  readonly replaceAfterTicks: number | null;
  /** Chooses the target of a transfer that names none. With null, the Raft core chooses. */
  readonly successor: (status: RaftStatus) => ServerId | null;
  readonly onReplacing: (name: string) => void;
  /** Returns the current log format, or null unless this server leads and no format change is in flight. */
  readonly logFormat: () => number | null;
  /** Called when a new configuration takes effect, and again when it is committed (R21). */
  readonly onConfiguration: (configuration: Configuration, index: LogIndex, isCommitted: boolean) => void;
}

type Operation =
  | MembersChange
  | Binding
  | LeasesChange
  | { readonly kind: "transfer"; readonly to: string | null };

interface QueuedRequest {
  readonly operation: Operation;
  /** Null if the leader started the change by itself. */
  readonly requester: MembersRequester | null;
  /** Whether the leader must remove itself, because no other member took over from it. */
  removesItself: boolean;
}

/** The request that the Raft core is working on. There is at most one at a time (R21). */
interface ActiveRequest extends QueuedRequest {
  /** What the core was asked to do. It is "transfer" also for the first step of removing this leader. */
  readonly doing: "change" | "transfer";
  /** The position of the configuration entry, once it has been appended. */
  entry: { readonly index: LogIndex; readonly term: Term } | null;
}

/**
 * Carries out membership changes and leadership transfers one at a time, and answers a change once it is committed. The
 * leader also makes the changes that `AutomaticChanges` finds.
 *
 * A request waits in `#queue`, and is `#active` while the core works on it. A request to remove this leader is first
 * carried out as a transfer. If another member takes over, the requester is referred to it with NOT_LEADER. If none
 * does, the request is queued again with `removesItself` set.
 */
export class Members {
  readonly #options: MembersOptions;
  #queue: QueuedRequest[] = [];
  #active: ActiveRequest | null = null;
  /** The requesters that are waiting for the member list. They get it once the configuration is committed. */
  readonly #listRequesters: MembersRequester[] = [];
  /** The state that was last reported to `onConfiguration`. */
  #lastReported: { readonly configuration: Configuration; readonly isCommitted: boolean } | null = null;
  readonly #automatic: AutomaticChanges;
  #nextCheckMs = 0;

  constructor(options: MembersOptions) {
    this.#options = options;
    this.#automatic = new AutomaticChanges(options.places, options.replaceAfterTicks);
  }

  change(change: MembersChange, requester: MembersRequester): void {
    this.#enqueue({ operation: change, requester, removesItself: false });
  }

  /** Transfers leadership to the named member, or to the most suitable one if `to` is null (§3.10, R20). */
  transfer(to: string | null, requester: MembersRequester): void {
    this.#enqueue({ operation: { kind: "transfer", to }, requester, removesItself: false });
  }

  /** Sets or disables leader leases (R19). The settings are part of the configuration in the log. */
  setLeases(lease: LeaseSettings | null, requester: MembersRequester): void {
    this.#enqueue({ operation: { kind: "leases", lease }, requester, removesItself: false });
  }

  /** Returns the members as this server knows them, including uncommitted changes. */
  list(): readonly MemberInfo[] {
    const { raft } = this.#options;
    return membersOf(this.#view(), raft.status().leader);
  }

  /** Returns the running members with data that need a snapshot. Only the leader knows them. */
  snapshotReceivers(): string[] {
    const view = this.#view();
    const { base } = this.#options.raft.status();
    return view.directory.members.flatMap(({ id, name, witness }) => {
      const progress = id !== null && !witness && view.isAlive(id) ? view.progressOf(id) : null;
      // The index is checked too, because a member is in the probe state between a failed snapshot and the next.
      return progress?.state === "snapshot" || (progress?.nextIndex ?? Infinity) <= base.index ? name : [];
    });
  }

  /** Lists the members once the leader's configuration is committed. An uncommitted one may be truncated (R21). */
  listCommitted(requester: MembersRequester): void {
    this.#listRequesters.push(requester);
    this.#answerListRequesters();
  }

  whyNotReplaced(name: string, isElsewhere: boolean): string | null {
    return this.#automatic.whyNotReplaced(
      name,
      isElsewhere,
      this.#view(),
      this.#options.raft.status().leader,
    );
  }

  /** Handles a command that the core refused. Returns false if the command did not come from this class. */
  refused({ command, reason }: Pick<Refusal, "command" | "reason">): boolean {
    const request = this.#active;
    if (request === null) return false;
    const refusedAction = command === "transferLeadership" ? "transfer" : "change";
    if (refusedAction !== request.doing) return false;
    if (refusedAction === "transfer") this.#transferRefused(request, reason);
    else this.#changeRefused(request, reason);
    return true;
  }

  appended(index: LogIndex, term: Term): void {
    const request = this.#active;
    if (request?.doing === "change") request.entry ??= { index, term };
  }

  /** Must be called at the end of every turn of the group's loop. */
  observe(): void {
    const { onConfiguration, raft } = this.#options;
    // Answer the requests for the member list first, because `#settle` may start the next change.
    this.#answerListRequesters();
    this.#settle();
    const { configuration, configurationIndex } = raft;
    const isCommitted = this.#isCommitted;
    if (this.#lastReported?.configuration === configuration && this.#lastReported.isCommitted === isCommitted)
      return;
    this.#lastReported = { configuration, isCommitted };
    onConfiguration(configuration, configurationIndex, isCommitted);
  }

  tick(nowMs: number): void {
    this.#expire(nowMs);
    if (nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = nowMs + CHECK_MS;
    if (this.#options.raft.isLeader && this.#active === null && this.#queue.length === 0)
      this.#queueAutomaticChange();
    this.#beginNext();
  }

  abandon(): void {
    const queue = this.#queue;
    const request = this.#active;
    this.#queue = [];
    this.#active = null;
    for (const { requester } of queue) requester?.refused(STOPPING);
    for (const requester of this.#listRequesters.splice(0)) requester.refused(STOPPING);
    request?.requester?.refused(request.entry === null ? STOPPING : OUTCOME_UNKNOWN);
  }

  get #isCommitted(): boolean {
    const { raft } = this.#options;
    return raft.configurationIndex <= raft.commitIndex;
  }

  #answerListRequesters(): void {
    if (this.#listRequesters.length === 0) return;
    const { leader, raft } = this.#options;
    if (raft.isLeader && !this.#isCommitted) return;
    for (const requester of this.#listRequesters.splice(0)) {
      if (raft.isLeader) requester.done(leader(), this.list());
      else requester.refused(notLeader(leader()));
    }
  }

  #view(): MembersView {
    const { logFormat, places, raft, reaches } = this.#options;
    return viewOf(raft.status(), places, {
      lagMax: DEFAULT_RAFT_LIMITS.promotionLagEntriesMax,
      reaches,
      understands: (id) => (places.logFormatOf(id) ?? 0) >= (logFormat() ?? Infinity),
    });
  }

  #enqueue(request: QueuedRequest): void {
    this.#queue.push(request);
    this.#beginNext();
  }

  #beginNext(): void {
    while (this.#active === null) {
      const [request] = this.#queue;
      if (request === undefined) return;
      // Start no change until the current configuration is committed. The next request may be a retry of the
      // uncommitted change. It would look already done and succeed at once, although the entry could still be truncated
      // (C8).
      if (request.operation.kind !== "transfer" && this.#options.raft.isLeader && !this.#isCommitted) return;
      this.#queue.shift();
      this.#begin(request);
    }
  }

  #begin(request: QueuedRequest): void {
    const { leader, raft } = this.#options;
    const { requester, operation } = request;
    if (!raft.isLeader) requester?.refused(notLeader(leader()));
    else if (operation.kind === "transfer") this.#beginTransfer(request, operation.to);
    else if (operation.kind === "leases") this.#beginLeases(request, operation);
    else this.#beginPlanned(request, operation);
  }

  #beginPlanned(request: QueuedRequest, operation: MembersChange | Binding): void {
    const view = this.#view();
    const plan = planOf(operation, view);
    switch (plan.kind) {
      case "refused":
        request.requester?.refused(plan.refusal);
        return;
      case "done":
        this.#succeed(request);
        return;
      case "change":
        this.#beginChange(request, plan.change);
        return;
      case "handOver":
        // The request removes this leader, which first tries to transfer its leadership.
        if (request.removesItself) this.#beginChange(request, removalOf(view.own, view));
        else this.#stepTransfer(request, null);
    }
  }

  #beginChange(request: QueuedRequest, change: MembershipChange): void {
    this.#active = { ...request, doing: "change", entry: null };
    this.#options.step({ kind: "changeMembership", change });
  }

  #beginLeases(request: QueuedRequest, { lease }: LeasesChange): void {
    const { logFormat, raft, step } = this.#options;
    const isUnchanged = isSameLease(lease, raft.configuration.lease ?? null);
    const refusal = lease === null ? null : leasesRefusal(logFormat());
    if (isUnchanged) this.#succeed(request);
    else if (refusal !== null) request.requester?.refused(refusal);
    else {
      this.#active = { ...request, doing: "change", entry: null };
      step({ kind: "changeLease", lease });
    }
  }

  #beginTransfer(request: QueuedRequest, name: string | null): void {
    const view = this.#view();
    const targetOrRefusal = name === null ? null : targetOf(name, view);
    if (targetOrRefusal === view.own) this.#succeed(request);
    else if (targetOrRefusal === null || typeof targetOrRefusal === "string")
      this.#stepTransfer(request, targetOrRefusal);
    else request.requester?.refused(targetOrRefusal);
  }

  #stepTransfer(request: QueuedRequest, to: ServerId | null): void {
    this.#active = { ...request, doing: "transfer", entry: null };
    const { raft, step, successor } = this.#options;
    step({ kind: "transferLeadership", to: to ?? successor(raft.status()) });
  }

  /** Answers the active request if its outcome is now known, and starts the next one. */
  #settle(): void {
    const request = this.#active;
    if (request === null) return;
    if (request.doing === "transfer") this.#settleTransfer(request);
    else this.#settleChange(request);
    if (this.#active === null) this.#beginNext();
  }

  #settleTransfer(request: ActiveRequest): void {
    const { leader, raft } = this.#options;
    // The reply names the new leader, so wait until the new leader is known.
    if (raft.isLeader || leader() === null) return;
    this.#active = null;
    if (request.operation.kind === "transfer") this.#succeed(request);
    else request.requester?.refused(notLeader(leader()));
  }

  #settleChange(request: ActiveRequest): void {
    const { leader, raft } = this.#options;
    if (request.entry !== null && request.entry.index <= raft.commitIndex) {
      const committedTerm = raft.termAt(request.entry.index);
      this.#active = null;
      if (committedTerm === request.entry.term) this.#succeed(request);
      // Another term at that index proves that the change failed. A null term means that the entry was compacted, so
      // the outcome is unknown (C1).
      else request.requester?.refused(committedTerm === null ? OUTCOME_UNKNOWN : notLeader(leader()));
    } else if (!raft.isLeader) {
      this.#active = null;
      simulator?.mark("a leader is deposed during a change of members");
      request.requester?.refused(request.entry === null ? notLeader(leader()) : OUTCOME_UNKNOWN);
    }
  }

  #succeed({ requester }: QueuedRequest): void {
    requester?.done(this.#options.leader(), this.list());
  }

  #changeRefused(request: ActiveRequest, reason: MembershipRefusal | TransferRefusal): void {
    this.#active = null;
    // The next `tick` retries a request that came too early.
    if (reason === "changeInFlight" || reason === "termNotCommitted") this.#queue.unshift(request);
    else request.requester?.refused(REFUSALS[reason] ?? notLeader(this.#options.leader()));
  }

  #transferRefused(request: ActiveRequest, reason: MembershipRefusal | TransferRefusal): void {
    this.#active = null;
    const refusal = REFUSALS[reason];
    if (refusal === undefined) request.requester?.refused(notLeader(this.#options.leader()));
    else if (request.operation.kind === "transfer") request.requester?.refused(refusal);
    else this.#queue.unshift({ ...request, removesItself: true });
  }

  #expire(nowMs: number): void {
    for (const requester of this.#listRequesters.splice(0)) {
      if (requester.expiresAtMs > nowMs) this.#listRequesters.push(requester);
      else requester.refused(unavailable("a membership change is not committed yet"));
    }
    const isLate = ({ requester }: QueuedRequest): boolean =>
      requester !== null && requester.expiresAtMs <= nowMs;
    const lateRequests = this.#queue.filter(isLate);
    if (lateRequests.length > 0) this.#queue = this.#queue.filter((request) => !isLate(request));
    for (const { requester } of lateRequests)
      requester?.refused(unavailable("another membership change is in progress"));
    const request = this.#active;
    if (request === null || !isLate(request)) return;
    this.#active = null;
    // A change that timed out may still take effect. Even a null `entry` does not rule that out, because `entry` is set
    // one turn after the core has appended the change.
    request.requester?.refused(
      request.doing === "transfer" ? unavailable("no member took over in time") : OUTCOME_UNKNOWN,
    );
  }

  #queueAutomaticChange(): void {
    const operation = this.#automatic.next(this.#view());
    if (operation === null) return;
    if (operation.kind === "replace") this.#options.onReplacing(operation.name);
    simulator?.mark("a learner is promoted", operation.kind === "promote");
    this.#queue.push({ operation, requester: null, removesItself: false });
  }
}
