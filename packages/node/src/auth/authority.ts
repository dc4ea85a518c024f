import type { Socket } from "node:net";
import { simulator } from "@raftkv/base";
import type { AuthChange, LoginResult } from "@raftkv/protocol";
import type { ClientOrigin } from "@raftkv/protocol/peer";
import { MEMBER_USER } from "@raftkv/fsm";
import type { Command, User, UsersView } from "@raftkv/fsm";
import { AUTH_NAME_BYTES_MAX, PASSWORD_BYTES_MAX } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import { readRefusal } from "../group/serving.js";
import type { ServingGroup } from "../group/serving.js";
import type { RequestRefusal } from "../base/refusals.js";
import type { Authenticator } from "./authenticator.js";
import type { Logger } from "../log-lines/logger.js";
import type { NodeOptions } from "../settings/node-options.js";
import { Audit } from "./audit.js";
import { commandOf, validateChange, checkSettings } from "./changes.js";
import { authorize } from "./authorize.js";
import { Login, OwnLogin, loginOfOrigin, originOfSocket } from "./login.js";
import { shownName, storedName } from "./names.js";
import type { AccessLevel } from "./needs.js";
import { Passwords } from "./passwords/passwords.js";
import { BEHIND, NOT_CURRENT, WRONG_PASSWORD, toldTo } from "./refusals.js";
import { claimedNumber, issueTicket, userOfTicket } from "./tickets.js";
import { TokensInUse } from "./tokens-in-use.js";

/**
 * An error report shows a stored key in quotes or in hex. A key may itself contain quotes, so its end cannot be found
 * reliably. The pattern therefore matches everything from the start of the first key to the end of the last.
 */
const SHOWN_KEYS = /(?:"|\b0x[\da-f]+)(?:.*(?:"|\b0x[\da-f]+))?/s;

/** How long a member waits to catch up with the leader before it authorizes a request. */
const CATCH_UP_MS = 1_000;

export interface AuthorityOptions {
  readonly options: NodeOptions;
  readonly logger: Logger;
  readonly clusterId: () => string;
  /** Returns the hosts whose server certificates log in as root. Only an embedded node has any (A13). */
  readonly memberHosts: () => readonly string[];
  /** Returns the users as applied here, even while not serving. Returns null on a witness or before the store opens. */
  readonly users: () => UsersView | null;
  readonly isOpening: () => boolean;
  readonly serving: () => ServingGroup | null;
  readonly whyNot: () => string;
}

/**
 * Authenticates the clients of all protocols on this node.
 *
 * Users are replicated state, so this member's copy may be outdated. To *catch up* is to wait for a linearizable read,
 * after which the copy is current. A *ticket* is a signed, expiring proof of a login (tickets.ts). `Authenticator`
 * documents the methods that the protocols use.
 */
export class Authority implements Authenticator {
  readonly audit: Audit;
  readonly own: Login = new OwnLogin();
  readonly users: () => UsersView | null;
  readonly #options: AuthorityOptions;
  readonly #passwords: Passwords;
  readonly #tokens: TokensInUse;
  /** Caches one login per socket, because the password queue identifies a connection by its login object. */
  readonly #loginsBySocket = new WeakMap<Socket, Login>();
  /** The start time of the latest completed catch-up, and whether a leader confirmed it. */
  #lastCatchUp = { fromMs: -Infinity, isConfirmed: false };
  /** False until a leader first confirms that this node has caught up. Until then, `users()` may be outdated. */
  #hasEverCaughtUp = false;
  #nextCatchUpMs = 0;

  constructor(parts: AuthorityOptions) {
    const { logRepeatMs, maxWaitingLogins, passwordCost, ticketTtlMs } = parts.options;
    this.#options = parts;
    this.users = parts.users;
    this.audit = new Audit(parts.logger, logRepeatMs, parts.users);
    this.#passwords = new Passwords({ cost: passwordCost, waitingMax: maxWaitingLogins });
    this.#tokens = new TokensInUse(ticketTtlMs);
  }

  get enabled(): boolean {
    return this.users()?.enabled === true;
  }

  /** Whether a new cluster's users are not settled yet, so that `users` returns null although there is a store (A12). */
  get isOpening(): boolean {
    return this.#options.isOpening();
  }

  /** Whether a leader confirmed the latest completed catch-up. */
  get isConfirmed(): boolean {
    return this.#lastCatchUp.isConfirmed;
  }

  /** Records who is behind a connection that a member relays (C13). */
  vouch(socket: Socket, origin: ClientOrigin): void {
    this.#loginsBySocket.set(socket, loginOfOrigin(origin));
  }

  originOf(socket: Socket, { claimsMember = false } = {}): ClientOrigin {
    return originOfSocket(socket, claimsMember ? this.#options.memberHosts() : []);
  }

  ofSocket(socket: Socket): Login {
    const login = this.#loginsBySocket.get(socket) ?? loginOfOrigin(this.originOf(socket));
    this.#loginsBySocket.set(socket, login);
    return login;
  }

  /** Removes keys from a report that unauthenticated clients can see, unless authentication is known to be off. */
  forAnybody(report: string): string {
    return this.users()?.enabled === false ? report : withoutKeys(report);
  }

  /** `login.proven` is the user number that a password or ticket has proved, or 0. A void login's number is gone. */
  isVoid(login: Login): boolean {
    return login.proven !== 0 && this.users()?.numbered(login.proven) === null;
  }

  ofTicket(base: Login, ticket: string): Login | null | Promise<Login | null> {
    const check = (): Login | null => this.#verifyTicket(base, ticket);
    simulator?.mark("a ticket is newer than the node's users", this.isAhead(ticket));
    return this.isAhead(ticket) || !this.#hasEverCaughtUp ? this.catchUp().then(check) : check();
  }

  ofToken(base: Login, token: string): Login | null | Promise<Login | null> {
    const user = this.#tokens.use(token, performance.now());
    if (user !== 0 && this.users()?.numbered(user) !== null) return new Login(base.address, user);
    const remember = (login: Login | null): Login | null => {
      if (login !== null) this.#tokens.add(token, login.proven, performance.now());
      return login;
    };
    const login = this.ofTicket(base, token);
    return login instanceof Promise ? login.then(remember) : remember(login);
  }

  /** Like `ofTicket`, but returns null instead of waiting to catch up. The client then sends a login request. */
  ofTicketAtOnce(base: Login, ticket: string): Login | null {
    return this.#hasEverCaughtUp ? this.#verifyTicket(base, ticket) : null;
  }

  /** Returns true if the ticket refers to a user or password change that this node has not applied yet. */
  isAhead(ticket: string): boolean {
    return claimedNumber(ticket) > (this.users()?.lastNumber ?? Infinity);
  }

  async login(...attempt: Parameters<Authority["ofPassword"]>): Promise<LoginResult | RequestRefusal> {
    const login = await this.ofPassword(...attempt);
    return login instanceof Login ? this.resultOf(login) : login;
  }

  /**
   * While authentication is off, a wrong password yields an anonymous login instead of an error.
   * @param base the connection's own login, which supplies the client's address.
   * @param legacyForm a second form to try: the password with its invalid UTF-8 replaced, as 0.2.0 hashed it.
   */
  async ofPassword(
    base: Login,
    name: string,
    password: Uint8Array,
    isWanted: () => boolean,
    legacyForm: Uint8Array | null = null,
  ): Promise<Login | RequestRefusal> {
    const { address } = base;
    const usersAtArrival = this.users();
    if (usersAtArrival === null) return this.noUsers();
    const arrivedMs = performance.now();
    let isCurrent = false;
    const users = async (): Promise<UsersView> => {
      if (this.#lastCatchUp.fromMs < arrivedMs) await this.catchUp();
      // A catch-up that ends during the hashing says nothing about the users against which the password is checked.
      isCurrent = this.isConfirmed;
      return this.users() ?? usersAtArrival;
    };
    const request = { address, name: storedName(name), connection: base, isWanted };
    const isWithinLimits =
      request.name.length <= AUTH_NAME_BYTES_MAX && password.length <= PASSWORD_BYTES_MAX;
    // The password is copied so that a queued login does not keep its whole frame alive.
    const user: User | null | RequestRefusal = isWithinLimits
      ? await this.#passwords.check(request, { password: Uint8Array.from(password), legacyForm }, users)
      : null;
    if (user !== null) return "code" in user ? user : new Login(address, user.number);
    if (!this.enabled) return new Login(address, 0);
    // People sometimes type their password as the name, so the audit log shows only the names of existing users.
    this.audit.refused(new Login(address, 0, request.name), WRONG_PASSWORD);
    // Without a confirmed catch-up, the password may be right and only this member's users outdated.
    return isCurrent || !isWithinLimits ? WRONG_PASSWORD : NOT_CURRENT;
  }

  /** Builds the reply to a login. It includes a new ticket unless the login is based on a certificate. */
  resultOf(login: Login): LoginResult {
    const { clusterId, options } = this.#options;
    const { enabled } = this;
    const users = this.users();
    const user = users?.numbered(login.numberIn(users)) ?? null;
    if (user === null) return { enabled, user, ticket: null, ttlMs: 0 };
    const ttlMs = login.proven === 0 ? 0 : options.ticketTtlMs;
    const ticket = ttlMs === 0 ? null : issueTicket(user, clusterId(), Date.now() + ttlMs);
    return { enabled, user: shownName(user.name), ticket, ttlMs };
  }

  refusalOf(login: Login, need: AccessLevel): RequestRefusal | null {
    const refusal = this.authorize(login, need);
    if (refusal !== null) this.audit.refused(login, refusal);
    return refusal && toldTo(login, refusal);
  }

  /** Like `refusalOf`, but does not log. A node without a store has no data to protect, so it allows everything. */
  authorize(login: Login, need: AccessLevel): RequestRefusal | null {
    const users = this.users();
    return users === null ? null : authorize(need, login, users);
  }

  /**
   * Resolves with a refusal only after a timeout. Null may also mean that no leader confirmed it: see `isConfirmed`.
   */
  catchUp(): Promise<RequestRefusal | null> {
    const fromMs = performance.now();
    const group = this.#options.serving()?.group;
    return new Promise((resolve) => {
      const finish = (isConfirmed: boolean, isLate = false): void => {
        if (fromMs > this.#lastCatchUp.fromMs) this.#lastCatchUp = { fromMs, isConfirmed };
        simulator?.mark("a node cannot catch up before it denies", isLate);
        this.#hasEverCaughtUp ||= isConfirmed;
        resolve(isLate ? BEHIND : null);
      };
      if (group === undefined || !group.hasData || group.leader === null) finish(false);
      else
        group.read({
          expiresAtMs: fromMs + CATCH_UP_MS,
          granted: () => finish(true),
          refused: (isLate) => finish(false, isLate),
        });
    });
  }

  /**
   * Builds the command for a change to users or roles. The state machine authorizes the command when it is applied.
   * This method also checks for root, for two reasons: other users must not be able to run the password hasher, and
   * they must not see error messages that reveal this node's settings.
   */
  async prepare(
    change: AuthChange,
    login: Login,
    isWanted: () => boolean,
  ): Promise<Command | RequestRefusal> {
    const catchUpRefusal = this.authorize(login, "root") === null ? null : await this.catchUp();
    const { options, serving } = this.#options;
    const users = this.users();
    if (users === null) return this.noUsers();
    const denial = authorize("root", login, users);
    const peers =
      serving()
        ?.group.members.list()
        .map(({ peer }) => peer) ?? [];
    const objection = validateChange(change) ?? checkSettings(change, { options, users, peers });
    const isForRootOnly = objection !== null || "password" in change;
    if (denial !== null && isForRootOnly) return catchUpRefusal ?? denial;
    if (objection !== null) return objection;
    // Any other change is proposed even if it is denied here, because the state machine decides.
    return commandOf(change, this.#passwords, { address: login.address, isWanted });
  }

  /** Returns the refusal for a request that needs the users while this node has no store to read them from. */
  noUsers(): RequestRefusal {
    return readRefusal(this.#options.serving(), this.#options.whyNot);
  }

  tick(nowMs: number): void {
    this.#passwords.tick(nowMs);
    if (this.#hasEverCaughtUp || nowMs < this.#nextCatchUpMs) return;
    const hasHadUsers = (this.users()?.lastNumber ?? 0) > MEMBER_USER;
    if (!hasHadUsers) return;
    // A node can check tickets only after it has caught up with a leader once. Do that now instead of when the first
    // ticket arrives, because there may be no leader then.
    this.#nextCatchUpMs = nowMs + CATCH_UP_MS;
    void this.catchUp();
  }

  close(): void {
    this.#passwords.close();
    this.audit.close();
  }

  /** Verifies a ticket against the users as applied here, and returns its login or null. */
  #verifyTicket(base: Login, ticket: string): Login | null {
    const users = this.users();
    const user = users === null ? null : userOfTicket(ticket, users, this.#options.clusterId(), Date.now());
    return user === null ? null : new Login(base.address, user.number);
  }
}

/** Removes the keys from an error report, for clients that may lack permission to read them (A3). */
export function withoutKeys(report: string): string {
  return report.replace(SHOWN_KEYS, "(see the node's log)");
}
