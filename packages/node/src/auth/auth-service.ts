import type { Command } from "@raftkv/fsm";
import { Op, authQueryReply, loginReply, replyBytes } from "@raftkv/protocol";
import type {
  AuthChangeRequest,
  AuthQueryRequest,
  ClientRequest,
  LoginProof,
  LoginRequest,
  WatchCancelRequest,
  WatchRequest,
} from "@raftkv/protocol";
import { performance } from "@raftkv/protocol/timers";
import type { Requester } from "../client/requester.js";
import { readRefusal, readableData } from "../client/serving.js";
import type { ServingGroup } from "../client/serving.js";
import { expiryOf } from "../client/time-left.js";
import { TOO_MUCH_UNREAD } from "../client/reads/deferred-reads.js";
import type { AnsweredWrites } from "../forward/answered-writes.js";
import type { WriteOrigin } from "../group/writes/client-proposal.js";
import type { RequestRefusal } from "../group/writes/log-proposal.js";
import { NOT_SHOWN, notLeader, overloaded, rejected } from "../group/writes/refusals.js";
import type { WatchOutlet } from "../watch/watcher.js";
import type { Watches } from "../watch/watches.js";
import type { Authority } from "./authority.js";
import { ANONYMOUS, Login } from "./login.js";
import { standingFor } from "./needs.js";
import { answerQuery } from "./queries.js";
import { NOT_CURRENT, NO_LOGIN, WRONG_TICKET } from "./refusals.js";

export interface AuthServiceOptions {
  readonly authority: Authority;
  readonly watches: Watches;
  readonly replay: AnsweredWrites["replay"];
  readonly requestTimeoutMs: number;
  readonly serving: () => ServingGroup | null;
  readonly whyNot: () => string;
  readonly onFailed: (error: unknown) => void;
}

/** Serves logins and users in the node's own protocol, and guards the operations that neither read nor write the store. */
export class AuthService {
  readonly #options: AuthServiceOptions;
  readonly #loggingIn = new WeakSet<Requester>();
  /** Settles when the watches of a connection that wait for this node to catch up are answered. */
  readonly #watchesWaiting = new WeakMap<Requester, Promise<void>>();

  constructor(options: AuthServiceOptions) {
    this.#options = options;
  }

  /** A login that fails leaves the connection as it was. */
  login(request: LoginRequest, requester: Requester): void {
    const { authority, onFailed } = this.#options;
    const { requestId } = request;
    if (this.#loggingIn.has(requester)) {
      requester.refused(requestId, overloaded("another login of this connection is under way"));
      return;
    }
    this.#loggingIn.add(requester);
    this.#prove(request.proof, requester.login ?? ANONYMOUS, this.#isWanted(request, requester))
      .then((login) => {
        this.#loggingIn.delete(requester);
        if (!(login instanceof Login)) return requester.refused(requestId, login);
        requester.login = login;
        return requester.answer(loginReply(requestId, authority.resultOf(login)), 0);
      })
      .catch(onFailed);
  }

  query({ deadlineMs, query, requestId }: AuthQueryRequest, requester: Requester): void {
    const { serving, whyNot } = this.#options;
    const refused = (isLate = false): void =>
      requester.refused(requestId, isLate ? NOT_SHOWN : readRefusal(serving(), whyNot));
    const granted = (): void => {
      const users = readableData(serving())?.machine.users;
      if (users === undefined) return refused();
      const view = requester.isBehind ? TOO_MUCH_UNREAD : answerQuery(query, requester.login, users);
      if ("code" in view) return requester.refused(requestId, view);
      const reply = authQueryReply(requestId, view);
      return requester.answer(reply, replyBytes(reply));
    };
    const group = serving()?.group;
    if (group?.hasData === true)
      group.readByMajority({ expiresAtMs: expiryOf(deadlineMs, this.#options), granted, refused });
    else refused();
  }

  /** `propose` puts the command into the log, and has the answer told to `origin`. */
  change(
    request: AuthChangeRequest,
    requester: Requester,
    propose: (command: Command, origin: WriteOrigin) => void,
  ): void {
    const { authority, onFailed, serving } = this.#options;
    const { change, requestId } = request;
    const group = serving()?.group;
    if (group?.leads === false) {
      requester.refused(requestId, notLeader(group.leader));
      return;
    }
    const login = requester.login ?? ANONYMOUS;
    const actor = authority.audit.actor(login);
    const origin: WriteOrigin = {
      applied(id, result) {
        if (result.kind !== "refused") authority.audit.changed(actor, change, true);
        requester.applied(id, result);
      },
      refused(id, refusal) {
        if (refusal.code === "OUTCOME_UNKNOWN") authority.audit.changed(actor, change, false);
        requester.refused(id, refusal);
      },
    };
    authority
      .prepare(change, login, this.#isWanted(request, requester))
      .then((command) =>
        "code" in command ? requester.refused(requestId, command) : propose(command, origin),
      )
      .catch(onFailed);
  }

  /** Calls `serve` if the requester may ask this about members or leadership. Only the leader acts on it, so only the leader judges it. */
  guard(request: ClientRequest, requester: Requester, serve: () => void): void {
    const { authority, serving } = this.#options;
    const { deadlineMs, op, requestId } = request;
    const need = standingFor(op);
    const now = serving();
    const judge = (): void => {
      const refusal = authority.judge(requester.login ?? ANONYMOUS, need);
      if (refusal === null) serve();
      else requester.refused(requestId, refusal);
    };
    if (now === null || need === "anybody") serve();
    else if (!now.group.leads) {
      // At a deposed leader a change could wait in line, unjudged, until that node leads again.
      if (authority.users()?.enabled === false) serve();
      else requester.refused(requestId, notLeader(now.group.leader));
    } else if (need === "login" || now.store?.applied.term === now.group.term) judge();
    // A witness does not know the users.
    else if (!now.group.hasData) requester.refused(requestId, rejected("witness", null));
    else {
      // A new leader may not have applied the last changes of its predecessor yet.
      const refused = (): void => requester.refused(requestId, notLeader(now.group.leader));
      now.group.read({ expiresAtMs: expiryOf(deadlineMs, this.#options), granted: judge, refused });
    }
  }

  /**
   * A refused watch is final, so a member that lags must not refuse what was granted a moment ago. A watch from now on waits while a
   * restarted member applies its log again. Cancellations keep their place behind both.
   */
  watch(request: WatchRequest | WatchCancelRequest, requester: Requester & WatchOutlet): void {
    const { authority, onFailed, watches } = this.#options;
    const before = this.#watchesWaiting.get(requester);
    const isDenied = (): boolean =>
      request.op === Op.watch && watches.denialOf(request.range, requester.login) !== null;
    const isFromNow = request.op === Op.watch && request.fromRevision === 0;
    const replay = isFromNow ? this.#options.replay(expiryOf(request.deadlineMs, this.#options)) : null;
    if (before === undefined && replay === null && !isDenied()) {
      watches.serve(request, requester);
      return;
    }
    const served: Promise<void> = Promise.all([before, isDenied() ? authority.catchUp() : null, replay])
      .then(([, behind, late]) => {
        if (this.#watchesWaiting.get(requester) === served) this.#watchesWaiting.delete(requester);
        if (late !== null) return requester.refused(request.requestId, late);
        if (behind !== null && isDenied()) return requester.refused(request.requestId, behind);
        return watches.serve(request, requester);
      })
      .catch(onFailed);
    this.#watchesWaiting.set(requester, served);
  }

  async #prove(proof: LoginProof, base: Login, isWanted: () => boolean): Promise<Login | RequestRefusal> {
    const { authority } = this.#options;
    if (authority.users() === null) return authority.noUsers();
    if (proof.kind === "password") return authority.ofPassword(base, proof.name, proof.password, isWanted);
    if (proof.kind === "connection") return authority.enabled && authority.isVoid(base) ? NO_LOGIN : base;
    const login = await authority.ofTicket(base, proof.ticket);
    if (login !== null || !authority.enabled) return login ?? new Login(base.address, 0);
    if (authority.isAhead(proof.ticket) && !authority.isConfirmed) return NOT_CURRENT;
    authority.audit.refused(base, WRONG_TICKET);
    return WRONG_TICKET;
  }

  #isWanted({ deadlineMs }: ClientRequest, requester: Requester): () => boolean {
    const expiresAtMs = expiryOf(deadlineMs, this.#options);
    return () => !requester.closed && performance.now() <= expiresAtMs;
  }
}
