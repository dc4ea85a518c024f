import { encodedSize } from "@raftkv/fsm";
import type { Command, CommandResult, Envelope } from "@raftkv/fsm";
import { Op, decodeClientFrame } from "@raftkv/protocol";
import type { WireReply } from "@raftkv/protocol";
import { InvariantViolation, logIndex, term } from "raft-ts";
import type { LogIndex, Term } from "raft-ts";
import { isForwardedStrangers } from "../auth/door.js";
import { Login } from "../auth/login.js";
import { NO_LOGIN } from "../auth/refusals.js";
import type { WriteAdmission } from "../client/admission.js";
import type { Requester } from "../client/requester.js";
import type { KeyValueService } from "../client/services/key-value-service.js";
import type { ServingGroup } from "../client/serving.js";
import { entryBytes } from "../group/writes/entry-bodies.js";
import type { LogProposal, RequestRefusal } from "../group/writes/log-proposal.js";
import { unavailable } from "../group/writes/refusals.js";
import type { WatchOutlet } from "../watch/watcher.js";

/** Every member answers the other reads by itself, and writes come as commands. */
const LEADERS_OPS: ReadonlySet<number> = new Set([
  Op.leaseTimeToLive,
  Op.leaseList,
  Op.memberList,
  Op.memberChange,
  Op.leaderTransfer,
]);

/** A leader proposes these of its own accord. */
const LEADERS_OWN: ReadonlySet<Command["kind"]> = new Set([
  "clock",
  "settingsChange",
  "hashCheck",
  "hashPart",
  "expire",
  "streamUpkeep",
]);

const NOT_FORWARDED: RequestRefusal = {
  code: "INVALID_ARGUMENT",
  message: "this operation is not passed to the leader",
};

/** The member whose calls the leader answers; it may be the leader itself. */
export interface Asker {
  readonly closed: boolean;
  result(id: number, result: CommandResult, index: number): void;
  reply(reply: WireReply): void;
  refused(id: number, refusal: RequestRefusal): void;
}

export interface LeaderDeskOptions {
  readonly admission: Pick<WriteAdmission, "admitForwarded">;
  readonly service: Pick<KeyValueService, "serve" | "limits" | "whenUpgraded">;
  /** Null while the cluster has not formed, and once this node is broken. */
  readonly serving: () => ServingGroup | null;
  readonly whyNot: () => string;
}

/** Carries out the calls of one member. A node that does not lead refuses them, and never passes them on. */
export class LeaderDesk {
  readonly #options: LeaderDeskOptions;
  readonly #asker: Asker;
  /** By the number of the user. */
  readonly #requesters = new Map<number, Requester & WatchOutlet>();

  constructor(options: LeaderDeskOptions, asker: Asker) {
    this.#options = options;
    this.#asker = asker;
  }

  write(id: number, command: Command, envelope: Envelope, expiresAtMs: number): void {
    const { service, serving, whyNot } = this.#options;
    const now = serving();
    const refusal = now === null ? unavailable(whyNot()) : refusalOf(command, envelope, now);
    if (refusal !== null) this.#asker.refused(id, refusal);
    else
      service.whenUpgraded(
        new ForwardedProposal(this.#asker, { id, command, envelope, expiresAtMs }),
        this.#admit,
      );
  }

  /** Serves a frame of the client protocol. @throws {ProtocolError} it is none (C6). */
  serve(frame: Buffer, user: number): void {
    const requester = this.#requesters.get(user) ?? requesterOf(this.#asker, user);
    this.#requesters.set(user, requester);
    const { service } = this.#options;
    const { refused, requests } = decodeClientFrame(frame, service.limits);
    for (const refusal of refused) this.#asker.refused(refusal.requestId, refusal);
    for (const request of requests) {
      if (LEADERS_OPS.has(request.op)) service.serve(request, null, requester);
      else this.#asker.refused(request.requestId, NOT_FORWARDED);
    }
  }

  readonly #admit = (proposal: LogProposal): void => this.#options.admission.admitForwarded(proposal);
}

function refusalOf(
  command: Command,
  { user = 0 }: Envelope,
  { data, group }: ServingGroup,
): RequestRefusal | null {
  if (LEADERS_OWN.has(command.kind)) return NOT_FORWARDED;
  return isForwardedStrangers(command, user, data?.replica.users ?? null) && group.leads ? NO_LOGIN : null;
}

class ForwardedProposal implements LogProposal {
  readonly bytes: number;
  readonly command: Command;
  readonly envelope: Envelope;
  readonly expiresAtMs: number;
  readonly isPassedOn = true;
  term: Term = term(0);
  index: LogIndex = logIndex(0);
  readonly #id: number;
  readonly #asker: Asker;

  constructor(
    asker: Asker,
    write: { id: number; command: Command; envelope: Envelope; expiresAtMs: number },
  ) {
    this.bytes = entryBytes(encodedSize(write.command, write.envelope));
    this.command = write.command;
    this.envelope = write.envelope;
    this.expiresAtMs = write.expiresAtMs;
    this.#id = write.id;
    this.#asker = asker;
  }

  applied(result: CommandResult): void {
    this.#asker.result(this.#id, result, this.index);
  }

  refused(refusal: RequestRefusal): void {
    this.#asker.refused(this.#id, refusal);
  }
}

function requesterOf(asker: Asker, user: number): Requester & WatchOutlet {
  return {
    login: new Login("", user),
    get closed() {
      return asker.closed;
    },
    // The shares of the clients are kept where they are connected.
    isBehind: false,
    unsentBytes: 0,
    largeAnswerAtMs: null,
    answer: (reply) => asker.reply(reply),
    refused: (id, refusal) => asker.refused(id, refusal),
    applied: never,
    tell: never,
    send: never,
  };
}

function never(): never {
  throw new InvariantViolation("requests that are passed to the leader neither write nor watch");
}
