import type { Socket } from "node:net";
import { MEMBER_USER } from "@raftkv/fsm";
import type { Command, User, UsersView } from "@raftkv/fsm";
import { AUTH_NAME_BYTES_MAX, PASSWORD_BYTES_MAX } from "@raftkv/protocol";
import type { AuthChange, LoginResult } from "@raftkv/protocol";
import { performance } from "@raftkv/protocol/timers";
import { readRefusal } from "../group/serving.js";
import type { ServingGroup } from "../group/serving.js";
import type { RequestRefusal } from "../base/refusals.js";
import type { Authenticator } from "./authenticator.js";
import type { Logger } from "../log-lines/logger.js";
import type { NodeOptions } from "../settings/options.js";
import { Audit } from "./audit.js";
import { commandOf, faultOf, objectionTo } from "./changes.js";
import { authorize } from "./authorize.js";
import { Login, OwnLogin, loginOfSocket } from "./login.js";
import { shownName, storedName } from "./names.js";
import type { AccessLevel } from "./needs.js";
import { Passwords } from "./passwords/passwords.js";
import { BEHIND, NOT_CURRENT, WRONG_PASSWORD } from "./refusals.js";
import { claimedNumber, issueTicket, userOfTicket } from "./tickets.js";
import { TokensInUse } from "./tokens-in-use.js";
import { withoutKeys } from "./without-keys.js";

/** A member waits this long for the latest users before it judges by those that it knows. */
const CATCH_UP_MS = 1_000;

export interface AuthorityOptions {
  readonly options: NodeOptions;
  readonly logger: Logger;
  readonly clusterId: () => string;
  /** The users as this node has applied them, also when it does not serve; null at a witness and before the store is open. */
  readonly users: () => UsersView | null;
  readonly serving: () => ServingGroup | null;
  readonly whyNot: () => string;
}

/** Finds out who a client is, for every protocol of this node. */
export class Authority implements Authenticator {
  readonly audit: Audit;
  readonly own: Login = new OwnLogin();
  readonly users: () => UsersView | null;
  readonly #options: AuthorityOptions;
  readonly #passwords: Passwords;
  readonly #tokens: TokensInUse;
  /** HTTP asks for each request, and the queue of passwords tells connections apart by their login. */
  readonly #ofSocket = new WeakMap<Socket, Login>();
  /** When the latest attempt to catch up that is over had begun, and whether a leader confirmed it. */
  #caughtUp = { fromMs: -Infinity, isConfirmed: false };
  /** A node that has just started replays its log, and knows only the users of its checkpoint until it has caught up once. */
  #wasCurrent = false;
  #tryAtMs = 0;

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

  /** Whether a leader confirmed the latest attempt to catch up. */
  get isConfirmed(): boolean {
    return this.#caughtUp.isConfirmed;
  }

  ofSocket(socket: Socket): Login {
    const login = this.#ofSocket.get(socket) ?? loginOfSocket(socket);
    this.#ofSocket.set(socket, login);
    return login;
  }

  /** What anybody may hear of a report on this node's state. A node whose store is not open cannot know that authentication is off. */
  forAnybody(report: string): string {
    return this.users()?.enabled === false ? report : withoutKeys(report);
  }

  isVoid(login: Login): boolean {
    return login.proven !== 0 && this.users()?.numbered(login.proven) === null;
  }

  ofTicket(base: Login, ticket: string): Login | null | Promise<Login | null> {
    const check = (): Login | null => this.#checked(base, ticket);
    return this.isAhead(ticket) || !this.#wasCurrent ? this.catchUp().then(check) : check();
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

  /** A welcome waits for nothing. Null also where this node would have to catch up first; the client sends a login then. */
  ofTicketAtOnce(base: Login, ticket: string): Login | null {
    return this.#wasCurrent ? this.#checked(base, ticket) : null;
  }

  /** Whether a ticket is of a user or a password that this node has not applied. */
  isAhead(ticket: string): boolean {
    return claimedNumber(ticket) > (this.users()?.lastNumber ?? Infinity);
  }

  async login(
    base: Login,
    name: string,
    password: Uint8Array,
    isWanted: () => boolean,
    legacyForm: Uint8Array | null = null,
  ): Promise<LoginResult | RequestRefusal> {
    const login = await this.ofPassword(base, name, password, isWanted, legacyForm);
    return login instanceof Login ? this.resultOf(login) : login;
  }

  /** While authentication is off, a wrong password gives a login that is nobody's. */
  async ofPassword(
    base: Login,
    name: string,
    password: Uint8Array,
    isWanted: () => boolean,
    legacyForm: Uint8Array | null = null,
  ): Promise<Login | RequestRefusal> {
    const { address } = base;
    const known = this.users();
    if (known === null) return this.noUsers();
    const cameMs = performance.now();
    const users = async (): Promise<UsersView> => {
      if (this.#caughtUp.fromMs < cameMs) await this.catchUp();
      return this.users() ?? known;
    };
    const asking = { address, name: storedName(name), connection: base, isWanted };
    const fits = asking.name.length <= AUTH_NAME_BYTES_MAX && password.length <= PASSWORD_BYTES_MAX;
    // The copy lets go of the frame while the login waits.
    const user: User | null | RequestRefusal = fits
      ? await this.#passwords.check(asking, { password: Uint8Array.from(password), legacyForm }, users)
      : null;
    if (user !== null) return "code" in user ? user : new Login(address, user.number);
    if (!this.enabled) return new Login(address, 0);
    // The line names only users that exist, since people type passwords where the name belongs.
    this.audit.refused(new Login(address, 0, asking.name), WRONG_PASSWORD);
    return this.#caughtUp.isConfirmed || !fits ? WRONG_PASSWORD : NOT_CURRENT;
  }

  /** Tells whose a login is, with a new ticket if a password is behind it. */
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
    return refusal;
  }

  /** As `refusalOf`, without a line. A node that knows no users has no data to protect either. */
  authorize(login: Login, need: AccessLevel): RequestRefusal | null {
    const users = this.users();
    return users === null ? null : authorize(need, login, users);
  }

  catchUp(): Promise<RequestRefusal | null> {
    const fromMs = performance.now();
    const group = this.#options.serving()?.group;
    return new Promise((resolve) => {
      const over = (isConfirmed: boolean, isLate = false): void => {
        if (fromMs > this.#caughtUp.fromMs) this.#caughtUp = { fromMs, isConfirmed };
        this.#wasCurrent ||= isConfirmed;
        resolve(isLate ? BEHIND : null);
      };
      if (group === undefined || !group.hasData || group.leader === null) over(false);
      else
        group.read({
          expiresAtMs: fromMs + CATCH_UP_MS,
          granted: () => over(true),
          refused: (isLate) => over(false, isLate),
        });
    });
  }

  /** Makes the command for a change. The log judges who asks; this only keeps others than root from the hasher and from the settings' refusals. */
  async prepare(
    change: AuthChange,
    login: Login,
    isWanted: () => boolean,
  ): Promise<Command | RequestRefusal> {
    const behind = this.authorize(login, "root") === null ? null : await this.catchUp();
    const { options, serving } = this.#options;
    const users = this.users();
    if (users === null) return this.noUsers();
    const denial = authorize("root", login, users);
    const peers =
      serving()
        ?.group.members.list()
        .map(({ peer }) => peer) ?? [];
    const objection = faultOf(change) ?? objectionTo(change, { options, users, peers });
    if (objection !== null || (denial !== null && "password" in change))
      return denial === null ? (objection as RequestRefusal) : (behind ?? denial);
    return commandOf(change, this.#passwords, { address: login.address, isWanted });
  }

  noUsers(): RequestRefusal {
    return readRefusal(this.#options.serving(), this.#options.whyNot);
  }

  tick(nowMs: number): void {
    this.#passwords.tick(nowMs);
    if (this.#wasCurrent || nowMs < this.#tryAtMs || (this.users()?.lastNumber ?? 0) <= MEMBER_USER) return;
    // This is done ahead, so that the tickets that come after a failover do not wait for the lost leader.
    this.#tryAtMs = nowMs + CATCH_UP_MS;
    void this.catchUp();
  }

  close(): void {
    this.#passwords.close();
    this.audit.close();
  }

  #checked(base: Login, ticket: string): Login | null {
    const users = this.users();
    const user = users === null ? null : userOfTicket(ticket, users, this.#options.clusterId(), Date.now());
    return user === null ? null : new Login(base.address, user.number);
  }
}
