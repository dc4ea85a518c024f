import type {
  Configuration,
  LogBase,
  Message,
  RaftEvent,
  RaftStatus,
  ServerId,
} from "../../../dist/core/index.js";
import type { Command } from "../entry.js";
import { check } from "../failure.js";
import type { CommittedChecks } from "./committed.js";
import type { Observed } from "./observed.js";

/** Checks the rules for transfers, membership changes, snapshots and witnesses (R20 to R24). */
export class MemberChecks {
  readonly #find: (id: ServerId) => Observed | null;
  readonly #electionTimeoutTicks: number;
  readonly #promotionLagEntriesMax: number;
  readonly #committed: CommittedChecks;
  /** The ticks that each leader's current transfer has taken so far. */
  readonly #transferTicks = new Map<number, number>();

  constructor(
    find: (id: ServerId) => Observed | null,
    committed: CommittedChecks,
    limits: { readonly electionTimeoutTicks: number; readonly promotionLagEntriesMax: number },
  ) {
    this.#find = find;
    this.#committed = committed;
    this.#electionTimeoutTicks = limits.electionTimeoutTicks;
    this.#promotionLagEntriesMax = limits.promotionLagEntriesMax;
  }

  stepped(server: Observed, event: RaftEvent<Command>, before: RaftStatus, after: RaftStatus): void {
    this.#transfers(server, event, before, after);
    this.#keepsMatching(server, event, before, after);
    if (event.kind === "changeMembership" || event.kind === "changeLease")
      this.#startsChange(server, before, after);
    if (event.kind === "changeMembership") this.#promotes(server, before, after);
    if (event.kind === "propose" && after.lastIndex > before.lastIndex) {
      check(
        before.transfer === null,
        "nothing is proposed while leadership is being handed over (R20)",
        () => `${server.id} hands over to ${before.transfer?.to}`,
      );
      check(!server.isWitness, "a witness takes no proposals (R24)", () => server.id);
      check(
        !before.isStoreDamaged,
        "a leader whose store is damaged takes no proposals (R26)",
        () => server.id,
      );
    }
    if (before.isStoreDamaged) this.#damaged(server, event, before, after);
    if (event.kind === "receive" && event.message.kind === "timeoutNow") {
      const { lastLogIndex, term } = event.message;
      if (term < before.currentTerm || (term === before.currentTerm && lastLogIndex !== before.lastIndex)) {
        check(
          after.currentTerm === before.currentTerm && after.role === before.role,
          "a stale TimeoutNow is ignored (R20)",
          () => `${server.id} campaigns for it`,
        );
      }
    }
  }

  #damaged(server: Observed, event: RaftEvent<Command>, before: RaftStatus, after: RaftStatus): void {
    if (event.kind !== "receive" || event.message.kind !== "timeoutNow") return;
    check(
      after.role !== "candidate" || after.currentTerm === before.currentTerm,
      "a server whose store is damaged ignores an order to campaign (R26)",
      () => server.id,
    );
  }

  /** Checks that the core's configuration matches the log, and that a damaged leader sends no snapshot. */
  turnEnded(server: Observed, status: RaftStatus): void {
    for (const { id, state } of status.isStoreDamaged ? status.progress : []) {
      check(
        state !== "snapshot" || this.#find(id)?.isWitness !== false,
        "a leader whose store is damaged sends no snapshot (R26)",
        () => `${server.id} sends one to ${id}`,
      );
    }
    check(
      status.configurationIndex === server.memory.configurationIndex,
      "the configuration in force is the latest one in the log (R21)",
      () =>
        `${server.id} goes by ${status.configurationIndex}, the log has ${server.memory.configurationIndex}`,
    );
  }

  /** Checks that a leader lets witnesses compact only entries that all data members have on disk (R24). */
  leaves(server: Observed, message: Message): void {
    if (message.kind === "heartbeatRequest" && message.dataDurableIndex > 0) {
      this.compactable(server, message.dataDurableIndex);
    }
  }

  compactable(server: Observed, index: number): void {
    if (index > this.#committed.lastIndex) return;
    const { configuration } = this.#committed;
    const chain = this.#committed.chainAt(index);
    // Only voters are checked. A learner catches up from a data member, but a voter may have only witnesses left.
    for (const id of configuration.voters) {
      const other = this.#find(id);
      if (other === null || other.isWitness) continue;
      check(
        chain !== null && other.durable.entries.holds(index, chain),
        "a witness may compact only what every data member has on disk (R24)",
        () => `${server.id} says ${index}, ${id} has ${other.durable.entries.lastIndex}`,
      );
    }
  }

  /** A new voter may have to catch up from a witness, so it must hold everything that a witness may compact. */
  #mayNeedWitness(id: ServerId, { witnesses }: Configuration): void {
    const voter = this.#find(id);
    if (voter === null || voter.isWitness) return;
    for (const name of witnesses) {
      const told = this.#find(name)?.status?.dataDurableIndex ?? 0;
      if (told === 0 || told > this.#committed.lastIndex) continue;
      const chain = this.#committed.chainAt(told);
      check(
        chain !== null && voter.durable.entries.holds(told, chain),
        "what a voter with data lacks is with the witnesses (R24)",
        () => `${name} may compact up to ${told}, ${id} has ${voter.durable.entries.lastIndex}`,
      );
    }
  }

  expected(server: Observed, from: ServerId, term: number): void {
    const { status } = server;
    check(
      status !== null && status.currentTerm === term && status.incomingSnapshot?.from === from,
      "chunks of another leader or term are refused (R23)",
      () => `${server.id} takes chunks of ${from} from term ${term} in`,
    );
  }

  /** Checks that a log that already contains a snapshot's last entry keeps the entries after it (R23). */
  #keepsMatching(server: Observed, event: RaftEvent<Command>, before: RaftStatus, after: RaftStatus): void {
    let index: number;
    if (event.kind === "snapshotReceived") ({ index } = event.base);
    else if (event.kind === "receive" && event.message.kind === "installSnapshot")
      ({ index } = event.message.base);
    else return;
    const { memory } = server;
    // Entries received earlier in this turn are not in memory yet.
    if (memory.lastIndex !== before.lastIndex || index > before.lastIndex) return;
    const chain = this.#committed.chainAt(index);
    if (chain === null || !memory.holds(index, chain)) return;
    check(
      after.lastIndex === before.lastIndex,
      "a snapshot that the log agrees with moves only the commit index (R23)",
      () => `${server.id} drops ${before.lastIndex} to ${after.lastIndex} for a snapshot of ${index}`,
    );
  }

  #startsChange(server: Observed, before: RaftStatus, after: RaftStatus): void {
    if (after.configurationIndex <= before.configurationIndex) return;
    check(
      server.core?.termAt(before.commitIndex) === before.currentTerm,
      "a change starts only once an entry of the leader's term is committed (R21)",
      () => `${server.id} changes members in term ${before.currentTerm}`,
    );
  }

  /** Checks that the base reported by the core has the configuration that the log has at that index. */
  named(server: Observed, base: LogBase): void {
    const inLog = server.memory.configurationBelow(base.index);
    check(
      JSON.stringify(inLog) === JSON.stringify(base.configuration),
      "a snapshot carries the configuration of its own index (R23)",
      () => `${server.id} names ${JSON.stringify(base)}, the log has ${JSON.stringify(inLog)}`,
    );
  }

  #transfers(server: Observed, event: RaftEvent<Command>, before: RaftStatus, after: RaftStatus): void {
    const was = before.transfer;
    const is = after.transfer;
    // A witness whose transfer expired may immediately start another one to the same target.
    if (was === null || is === null || was.to !== is.to || is.elapsedTicks < was.elapsedTicks) {
      this.#transferTicks.delete(server.number);
      return;
    }
    if (event.kind !== "tick") return;
    const ticks = (this.#transferTicks.get(server.number) ?? 0) + 1;
    this.#transferTicks.set(server.number, ticks);
    check(
      ticks <= this.#electionTimeoutTicks,
      "a transfer expires after an election timeout (R20)",
      () => `${server.id} still hands over to ${is.to} after ${ticks} ticks`,
    );
  }

  #promotes(server: Observed, before: RaftStatus, after: RaftStatus): void {
    for (const id of after.configuration.voters) {
      if (before.configuration.voters.includes(id)) continue;
      const known = before.progress.find((progress) => progress.id === id);
      check(
        known?.state === "replicate" && before.lastIndex - known.matchIndex <= this.#promotionLagEntriesMax,
        "a learner is promoted only when it is nearly caught up (R22)",
        () => `${server.id} promotes ${id}, which has ${known?.matchIndex ?? 0} of ${before.lastIndex}`,
      );
      this.#mayNeedWitness(id, after.configuration);
    }
    const all = [
      ...after.configuration.voters,
      ...after.configuration.learners,
      ...after.configuration.outgoing,
    ];
    for (const id of all) {
      const peer = this.#find(id);
      if (peer === null) continue;
      check(
        after.configuration.witnesses.includes(id) === peer.isWitness,
        "a change of the members keeps what kind a member is (R22)",
        () => id,
      );
    }
  }
}
