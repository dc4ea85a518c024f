import type { Command } from "@raftkv/fsm";
import { loginReply } from "@raftkv/protocol";
import type { AuthChangeRequest, ClientRequest, LoginProof, LoginRequest } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import type { Requester } from "./requester.js";
import type { ServingGroup } from "../group/serving.js";
import { expiryOf } from "../service/time-left.js";
import type { WriteOrigin } from "../group/writes/client-proposal.js";
import type { RequestRefusal } from "../base/refusals.js";
import { notLeader, overloaded, rejected } from "../base/refusals.js";
import type { Authority } from "../auth/authority.js";
import { ANONYMOUS, Login } from "../auth/login.js";
import { storedName } from "../auth/names.js";
import { accessLevelFor } from "../auth/needs.js";
import { NOT_CURRENT, NO_LOGIN, WRONG_TICKET } from "../auth/refusals.js";
import { claimedNumber } from "../auth/tickets.js";

export interface AuthServiceOptions {
  readonly authority: Authority;
  readonly requestTimeoutMs: number;
  readonly serving: () => ServingGroup | null;
  readonly onFailed: (error: unknown) => void;
}

/** Serves the native protocol's logins and user changes, and authorizes operations that do not touch the store. */
export class AuthService {
  readonly #options: AuthServiceOptions;
  readonly #loggingIn = new WeakSet<Requester>();
  /** Remembers a connection's certificate login from its first password or ticket attempt until one succeeds. */
  readonly #certificateLogins = new WeakMap<Requester, Login>();

  constructor(options: AuthServiceOptions) {
    this.#options = options;
  }

  /**
   * Serves a login request. A failed login normally leaves the connection's current login unchanged. If that login came
   * from a certificate and the request names another user, the connection becomes anonymous instead. Clients keep
   * sending requests after a temporary login failure, and those must not run as the certificate's user (A5).
   */
  login(request: LoginRequest, requester: Requester): void {
    const { authority, onFailed } = this.#options;
    const { requestId } = request;
    if (this.#loggingIn.has(requester)) {
      requester.refused(requestId, overloaded("another login is in progress on this connection"));
      return;
    }
    this.#loggingIn.add(requester);
    this.#verifyProof(
      request.proof,
      this.#beginAttempt(request.proof, requester),
      this.#isWanted(request, requester),
    )
      .then((login) => {
        this.#loggingIn.delete(requester);
        if (!(login instanceof Login)) return requester.refused(requestId, login);
        if (request.proof.kind !== "connection") this.#certificateLogins.delete(requester);
        requester.login = login;
        if (requester.loggedIn?.(request) === false) return;
        return requester.answer(loginReply(requestId, authority.resultOf(login)), 0);
      })
      .catch(onFailed);
  }

  /** Called if the ticket in the client's hello was not accepted, which counts as a failed login (A5). */
  passedOver(ticket: string, requester: Requester): void {
    this.#beginAttempt({ kind: "ticket", ticket }, requester);
  }

  /** Changes users or roles. `propose` must append the command to the log and report the result to `origin`. */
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

  /** Calls `serve` if the client may make this membership or leadership request. Only the leader authorizes these. */
  guard(request: ClientRequest, requester: Requester, serve: () => void): void {
    const { authority, serving } = this.#options;
    const { deadlineMs, op, requestId } = request;
    const accessLevel = accessLevelFor(op);
    const servingGroup = serving();
    if (servingGroup === null || accessLevel === "anybody") return serve();
    const { group } = servingGroup;
    const redirect = (): void => requester.refused(requestId, notLeader(group.leader));
    // A follower may have outdated permissions, so it redirects the client to the leader. It calls `serve` only if
    // authentication is off, because `serve` may queue the request and run it unchecked after this node is elected.
    if (!group.leads) return authority.users()?.enabled === false ? serve() : redirect();
    const authorize = (): void => {
      const refusal = authority.authorize(requester.login ?? ANONYMOUS, accessLevel);
      if (refusal === null) serve();
      else requester.refused(requestId, refusal);
    };
    // The leader can authorize at once if any login suffices, or if it has applied an entry of its own term.
    if (accessLevel === "login" || servingGroup.store?.applied.term === group.term) return authorize();
    // A witness stores no users, so it cannot authorize the request even as the leader.
    if (!group.hasData) return requester.refused(requestId, rejected("witness", null));
    // A new leader may not have applied the latest permission changes yet, so it waits for a read index first.
    group.read({ expiresAtMs: expiryOf(deadlineMs, this.#options), granted: authorize, refused: redirect });
  }

  /**
   * Makes the connection anonymous if the proof names another user than its certificate. Returns the login that the
   * attempt starts from.
   */
  #beginAttempt(proof: LoginProof, requester: Requester): Login {
    const current = requester.login ?? ANONYMOUS;
    if (proof.kind === "connection") return current;
    const baseLogin = this.#certificateLogins.get(requester) ?? current;
    // `Login.proof` is a string, the common name, only if the login comes from a certificate.
    if (typeof baseLogin.proof !== "string") return baseLogin;
    this.#certificateLogins.set(requester, baseLogin);
    const namesCertificateUser =
      proof.kind === "password"
        ? storedName(proof.name) === baseLogin.proof
        : claimedNumber(proof.ticket) === baseLogin.numberIn(this.#options.authority.users());
    requester.login = namesCertificateUser ? baseLogin : baseLogin.anonymous();
    return baseLogin;
  }

  /**
   * A proof of the kind "connection" only asks for the current login, which is "void" if its user no longer exists. A
   * ticket is "ahead" if it stems from a change that this node has not applied, and may therefore still be valid.
   */
  async #verifyProof(
    proof: LoginProof,
    baseLogin: Login,
    isWanted: () => boolean,
  ): Promise<Login | RequestRefusal> {
    const { authority } = this.#options;
    if (authority.users() === null) return authority.noUsers();
    if (proof.kind === "password")
      return authority.ofPassword(baseLogin, proof.name, proof.password, isWanted);
    if (proof.kind === "connection") {
      // A follower may not have applied the change that added or deleted the certificate's user.
      if (typeof baseLogin.proof === "string") await authority.catchUp();
      return authority.enabled && authority.isVoid(baseLogin) ? NO_LOGIN : baseLogin;
    }
    const login = await authority.ofTicket(baseLogin, proof.ticket);
    if (login !== null) return login;
    if (!authority.enabled) return new Login(baseLogin.address, 0);
    if (authority.isAhead(proof.ticket) && !authority.isConfirmed) return NOT_CURRENT;
    authority.audit.refused(baseLogin, WRONG_TICKET);
    return WRONG_TICKET;
  }

  #isWanted({ deadlineMs }: ClientRequest, requester: Requester): () => boolean {
    const expiresAtMs = expiryOf(deadlineMs, this.#options);
    return () => !requester.closed && performance.now() <= expiresAtMs;
  }
}
