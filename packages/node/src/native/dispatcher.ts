import { encodedSize } from "@raftkv/fsm";
import type { Command, CommandLimits } from "@raftkv/fsm";
import { Op, isReadOnly } from "@raftkv/protocol";
import type { AuthChangeRequest, ClientRequest, Limits, NodeIdentity, SessionPlace } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import { AuthService } from "./auth-service.js";
import type { Authority } from "../auth/authority.js";
import { isUnauthenticated } from "../auth/before-login.js";
import { clientOf } from "../auth/client-label.js";
import { NO_LOGIN } from "../auth/refusals.js";
import type { WriteOrigin } from "../group/writes/client-proposal.js";
import { ClientProposal } from "../group/writes/client-proposal.js";
import { entryBytes } from "../group/writes/entry-bodies.js";
import type { RequestRefusal } from "../base/refusals.js";
import { FIRST_GROUP } from "../group/open-group.js";
import { unavailable } from "../base/refusals.js";
import type { WriteAdmission } from "../service/writes/admission.js";
import { whyInvalid } from "../service/writes/validate.js";
import type { Requester } from "./requester.js";
import { commandOf, envelopeOf, missingSessionMessage } from "./commands.js";
import type { WriteRequest } from "./commands.js";
import { OldRecords } from "./old-records.js";
import { LeaderLeaseService } from "./leader-lease-service.js";
import { MemberService } from "./member-service.js";
import { Reads } from "./reads/reads.js";
import type { ReadsOptions } from "./reads/reads.js";
import { NativeWatches } from "./watches.js";
import type { NativeSink, NativeWatchesOptions } from "./watches.js";
import type { Timings } from "../base/timings.js";
import type { ServingGroup } from "../group/serving.js";

export interface NativeDispatcherOptions extends ReadsOptions, NativeWatchesOptions {
  readonly limits: Limits;
  readonly commandLimits: CommandLimits;
  readonly identity: () => Omit<NodeIdentity, "limits">;
  readonly authority: Authority;
  readonly admission: WriteAdmission;
  /** Returns null before the cluster has formed and after this node has failed. */
  readonly serving: () => ServingGroup | null;
  readonly whyNot: () => string;
  readonly timings: Timings;
  readonly isDrill?: boolean;
  readonly dependentOf?: (name: string) => Promise<string | null>;
}

/** Routes each decoded request of raftkv's own client protocol to the part that serves it, and proposes the writes. */
export class NativeDispatcher {
  readonly #options: NativeDispatcherOptions;
  readonly #reads: Reads;
  readonly #watches: NativeWatches;
  readonly auth: AuthService;
  readonly #oldRecords: OldRecords;
  readonly #members: MemberService;
  readonly #leaderLeases: LeaderLeaseService;

  constructor(options: NativeDispatcherOptions) {
    this.#options = options;
    this.#reads = new Reads(options);
    this.#watches = new NativeWatches(options);
    this.auth = new AuthService(options);
    this.#oldRecords = new OldRecords(options.serving);
    this.#members = new MemberService(options);
    this.#leaderLeases = new LeaderLeaseService(options);
  }

  get limits(): Limits {
    return this.#options.limits;
  }

  get requestTimeoutMs(): number {
    return this.#options.requestTimeoutMs;
  }

  get authority(): Authority {
    return this.#options.authority;
  }

  identity(): NodeIdentity {
    return { ...this.#options.identity(), limits: this.#options.limits };
  }

  /** `session` comes from the request's frame. The reply goes to `requester`, possibly before this method returns. */
  serve(request: ClientRequest, session: SessionPlace | null, requester: Requester & NativeSink): void {
    switch (request.op) {
      case Op.get:
      case Op.range:
      case Op.leaseTimeToLive:
      case Op.leaseList:
      case Op.catalog:
      case Op.authQuery:
      case Op.streamInfo:
      case Op.streamList:
      case Op.expiryList:
      case Op.keyTimeToLive:
      case Op.history:
      case Op.revisionAt:
      case Op.undoCheck:
      case Op.usage:
      case Op.quotaList:
      case Op.leaseOwners:
        this.#reads.serve(request, requester);
        return;
      case Op.memberList:
      case Op.memberChange:
      case Op.leaderTransfer:
        this.auth.guard(request, requester, () => this.#members.serve(request, requester));
        return;
      case Op.leaderLeasesShow:
      case Op.leaderLeasesSet:
        this.auth.guard(request, requester, () => this.#leaderLeases.serve(request, requester));
        return;
      case Op.watch:
      case Op.watchCancel:
        this.#watches.serve(request, requester);
        return;
      case Op.login:
        this.auth.login(request, requester);
        return;
      case Op.authChange:
        this.auth.change(request, requester, (command, origin) =>
          this.#propose(request, command, session, requester, origin),
        );
        return;
      case Op.txn:
        // A read-only transaction is normally served as a read. Within a session it goes through the log instead. A
        // later write may name it as its `predecessor`, and that write can be applied only after the transaction (F3).
        if (session === null && request.predecessor === 0 && isReadOnly(request))
          this.#reads.serve(request, requester);
        else this.#write(request, session, requester);
        return;
      default:
        this.#write(request, session, requester);
    }
  }

  tick(nowMs: number, hasSpare: boolean): void {
    this.#reads.tick(nowMs, hasSpare);
  }

  disconnected(requester: Requester & NativeSink): void {
    this.#options.admission.disconnected(requester);
    this.#options.watches.disconnected(requester);
    this.#reads.disconnected(requester);
  }

  /** The outcome goes to `origin`, which is the requester, or a wrapper that warns it of outdated stream records. */
  #write(request: WriteRequest, session: SessionPlace | null, requester: Requester): void {
    const command = commandOf(request);
    const refusal = this.#refusalOf(request, command, session);
    const origin = this.#oldRecords.originFor(command, requester);
    if (refusal === null) this.#propose(request, command, session, requester, origin);
    else requester.refused(request.requestId, refusal);
  }

  #propose(
    request: WriteRequest | AuthChangeRequest,
    command: Command,
    session: SessionPlace | null,
    { label, login }: Requester,
    origin: WriteOrigin,
  ): void {
    const { admission, requestTimeoutMs, serving, timings, whyNot } = this.#options;
    const { requestId } = request;
    const servingGroup = serving();
    const users = servingGroup?.data?.replica.users ?? null;
    const user = login?.numberIn(users) ?? 0;
    // Refusing an unknown user here keeps the write out of the log. A follower does not, as its users may be outdated.
    if (servingGroup === null || (isUnauthenticated(user, users) && servingGroup.group.leads)) {
      origin.refused(requestId, servingGroup === null ? unavailable(whyNot()) : NO_LOGIN);
      return;
    }
    const envelope = envelopeOf(request, session, user, clientOf(command, label, servingGroup));
    const waitMs = request.deadlineMs === 0 ? requestTimeoutMs : request.deadlineMs;
    const beganMs = performance.now();
    admission.admit(
      new ClientProposal({
        bytes: entryBytes(encodedSize(command, envelope)),
        command,
        envelope,
        requestId,
        origin,
        expiresAtMs: beganMs + waitMs,
        admission,
        beganMs,
        took: timings.write,
      }),
    );
  }

  /** Runs the checks that the decoder cannot, so that an invalid command is never proposed (C6). */
  #refusalOf(request: WriteRequest, command: Command, session: SessionPlace | null): RequestRefusal | null {
    // The decoder has already validated puts and deletes completely.
    if (request.op === Op.put || request.op === Op.delete) return null;
    const sessionProblem = session === null ? missingSessionMessage(request) : null;
    if (sessionProblem !== null) return { code: "INVALID_ARGUMENT", message: sessionProblem };
    if (request.op === Op.txn || request.op === Op.append || request.op === Op.increment) return null;
    const refusal = whyInvalid(command, this.#options.commandLimits);
    return refusal ?? (request.op === Op.catalogChange ? unknownGroup(request.routes) : null);
  }
}

/**
 * Rejects a route to an unknown group, which would make the route's keys inaccessible. The check cannot be in the state
 * machine, because an old log may already contain such a route, and replaying it must give the same result (F1).
 */
function unknownGroup(routes: readonly { readonly groupId: number }[]): RequestRefusal | null {
  const strayRoute = routes.find(({ groupId }) => groupId !== FIRST_GROUP);
  if (strayRoute === undefined) return null;
  const message = `a route names group ${strayRoute.groupId}, and the cluster has only group ${FIRST_GROUP}`;
  return { code: "UNKNOWN_GROUP", message };
}
