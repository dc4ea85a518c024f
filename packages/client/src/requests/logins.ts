import { simulator } from "@raftkv/base";
import { Op, ProtocolError, RaftKvError, loginRequest } from "@raftkv/protocol";
import type { LoginProof, LoginReply } from "@raftkv/protocol";
import { performance } from "@raftkv/base/timers";
import { backoffMs, wantedWaitMs } from "../base/backoff.js";
import { isRefusal, refusalError } from "./pending-request.js";
import type { Connection } from "../transport/connection.js";
import type { Credentials } from "../options/credentials.js";
import { HANDSHAKE_TURNS, giveUpAfter } from "../base/give-up.js";
import { willPass } from "../base/passing.js";

const RETRY_MS = { first: 50, last: 1_000 };
/**
 * If one connection is already logging in with the password, other connections wait this long to reuse its ticket. The
 * wait is limited because the node that checks the password may be stalled.
 */
const TICKET_WAIT_MS = 1_000;
/** Bounds on the delay before a ticket is renewed, whatever TTL the node reports (C6). */
const RENEW_MS = { soonest: 50, latest: 3_600_000 };

/**
 * A wrong password costs the node a hash, and delays the logins of all users (A7). A refused one is therefore held back
 * for `factor` times as long as its check took, and twice as long after each further refusal.
 */
const HOLD = { factor: 10, msMin: 500, msMax: 60_000 };
/** A long-lived call asks the password function again after this time, which grows with the refusals. */
const ASK_AGAIN_MS = { first: 250, last: 5_000 };

/** A function that cancels a timer. */
type Timer = () => void;

export type LoginConnection = Pick<Connection, "address" | "fail" | "logIn">;

export interface LoginsOwner {
  /** Whether a connection may present a certificate. */
  readonly hasTls?: boolean;
  nextRequestId(): number;
  anyConnection(): LoginConnection | null;
}

/**
 * Authenticates a client's connections. A password login returns a ticket that every member accepts, and the client
 * renews the ticket before it expires. The cluster thus hashes each client's password only once, even if all clients
 * reconnect after a failover.
 */
export class Logins {
  /** The error with which the latest login failed permanently, or null. */
  failure: RaftKvError | null = null;
  readonly #credentials: Credentials;
  readonly #timeoutMs: number;
  readonly #owner: LoginsOwner;
  /** The login in progress on each connection. Concurrent callers share it. */
  readonly #inProgress = new Map<LoginConnection, Promise<RaftKvError | null>>();
  /** The connections whose node has already dropped the certificate's user. */
  readonly #disowned = new WeakSet<LoginConnection>();
  readonly #timers = new Set<Timer>();
  #ticket: string | null = null;
  /** The latest password login while it is in progress. Other connections may wait for its ticket. */
  #passwordLogin: Promise<unknown> | null = null;
  #renewalTimer: Timer | null = null;
  /** The password that the cluster has refused last, and the time before which only a single request sends it again. */
  #refused: { password: Buffer; error: RaftKvError; times: number; untilMs: number } | null = null;
  #closed = false;

  constructor(credentials: Credentials, timeoutMs: number, owner: LoginsOwner) {
    this.#credentials = credentials;
    this.#timeoutMs = timeoutMs;
    this.#owner = owner;
  }

  /**
   * The ticket that a new connection sends in its hello message, or null if the last login was rejected. A ticket in
   * the hello saves a separate login request, which would queue behind other clients' writes on a new leader.
   */
  get ticket(): string | null {
    // A quota refuses one more connection, which says nothing about the ticket.
    return this.failure === null || this.failure.code === "QUOTA_EXCEEDED" ? this.#ticket : null;
  }

  /**
   * Logs in on a connection, and never throws. Resolves with the error if the cluster rejects the password, and with
   * null otherwise. Null does not prove that the login succeeded, because the node may have been unable to check the
   * password. A later request is then rejected for lack of a login, and this method is called again.
   */
  logIn(
    connection: LoginConnection,
    { isRenewal = false, insists = false } = {},
  ): Promise<RaftKvError | null> {
    const runningLogin = this.#inProgress.get(connection);
    if (runningLogin !== undefined) return runningLogin;
    const deadlineTimer = this.#startTimer(
      this.#timeoutMs,
      () => {
        const message = `the login did not finish within ${this.#timeoutMs} ms`;
        connection.fail(new RaftKvError("UNAVAILABLE", message));
        this.#inProgress.delete(connection);
      },
      HANDSHAKE_TURNS,
    );
    const login = this.#prove(connection, isRenewal, insists)
      .then(
        () => (this.failure = this.#refused = null),
        (error: RaftKvError) => this.#loginFailed(error),
      )
      .finally(() => {
        this.#cancelTimer(deadlineTimer);
        this.#inProgress.delete(connection);
      });
    this.#inProgress.set(connection, login);
    return login;
  }

  close(): void {
    this.#closed = true;
    for (const timer of this.#timers) this.#cancelTimer(timer);
  }

  /** Returns the error if it is permanent. */
  #loginFailed(error: RaftKvError): RaftKvError | null {
    if (!error.retryable) this.failure = error;
    if (error.retryable) return null;
    const { cause, code, limit, message } = error;
    const mayPass =
      code === "QUOTA_EXCEEDED" || (code === "LOGIN_FAILED" && this.#credentials.mayChange === true);
    const retryAfterMs = error.retryAfterMs ?? backoffMs(this.#refused?.times ?? 2, ASK_AGAIN_MS);
    return mayPass ? new RaftKvError(code, message, { cause, limit, retryAfterMs }) : error;
  }

  /** Tries the cheapest proof first: the connection's existing login, then the ticket, then the password. */
  async #prove(connection: LoginConnection, isRenewal: boolean, insists: boolean): Promise<void> {
    if (isRenewal && (await this.#isAccepted(connection, { kind: "connection" }))) return;
    if (this.#ticket === null && this.#passwordLogin !== null)
      await this.#pause(TICKET_WAIT_MS, this.#passwordLogin);
    const ticket = this.#ticket;
    // A rejected ticket is kept until a password login replaces it, because the node may just be lagging.
    if (ticket !== null && (await this.#isAccepted(connection, { kind: "ticket", ticket }))) return;
    const passwordLogin = this.#credentials.password().then(
      (password) => this.#tryPassword(connection, Buffer.from(password), insists),
      (error: unknown) => this.#failWithoutPassword(connection, error),
    );
    this.#passwordLogin = passwordLogin;
    try {
      await passwordLogin;
    } finally {
      if (this.#passwordLogin === passwordLogin) this.#passwordLogin = null;
    }
  }

  async #tryPassword(connection: LoginConnection, password: Buffer, insists: boolean): Promise<LoginReply> {
    const last = this.#refused?.password.equals(password) === true ? this.#refused : null;
    const sentAt = performance.now();
    if (last !== null && !insists && sentAt < last.untilMs)
      return this.#failWithoutPassword(connection, last.error);
    return this.#sendPassword(connection, password).catch((error: RaftKvError) => {
      const times = (last?.times ?? 0) + 1;
      const nowMs = performance.now();
      const first = Math.max(HOLD.msMin, HOLD.factor * (nowMs - sentAt));
      const untilMs = nowMs + backoffMs(times, { first, last: HOLD.msMax });
      if (error.code === "LOGIN_FAILED") this.#refused = { password, error, times, untilMs };
      throw error;
    });
  }

  #sendPassword(connection: LoginConnection, password: Uint8Array): Promise<LoginReply> {
    return this.#sendProof(connection, { kind: "password", name: this.#credentials.user, password });
  }

  /**
   * Throws `error`, the reason why the password is unavailable. Without any login, the node would keep the user of the
   * certificate, who may be a different one. A login with an empty password fails, and makes it drop that user (A5).
   */
  async #failWithoutPassword(connection: LoginConnection, error: unknown): Promise<never> {
    if (this.#owner.hasTls === true && !this.#disowned.has(connection))
      await this.#sendPassword(connection, new Uint8Array()).catch(({ code }: RaftKvError) => {
        if (code === "LOGIN_FAILED") this.#disowned.add(connection);
      });
    throw error;
  }

  async #isAccepted(connection: LoginConnection, proof: LoginProof): Promise<boolean> {
    try {
      const { enabled, ticket, user } = await this.#sendProof(connection, proof);
      // A node that has just started may not know any users yet, and then reports that authentication is off. The
      // ticket counts as accepted in that case, so that the password is not sent needlessly.
      if (!enabled && proof.kind === "ticket") return true;
      return user === this.#credentials.user && (ticket !== null || proof.kind === "ticket");
    } catch (error) {
      if (willPass(error)) throw error;
      return false;
    }
  }

  async #sendProof(connection: LoginConnection, proof: LoginProof): Promise<LoginReply> {
    for (let tries = 0; ; tries += 1) {
      const id = this.#owner.nextRequestId();
      const reply = await connection.logIn(id, loginRequest(id, this.#timeoutMs, proof));
      if (reply === null) throw new RaftKvError("UNAVAILABLE", "the connection ended");
      if (reply.op === Op.login) {
        if (reply.ticket !== null && reply.user === this.#credentials.user)
          this.#storeTicket(reply.ticket, reply.ttlMs);
        return reply;
      }
      if (!isRefusal(reply)) {
        // The next try finds the connection ended, and throws.
        connection.fail(new ProtocolError(`a login was answered as operation ${reply.op}`));
        continue;
      }
      if (reply.code !== "OVERLOADED") throw refusalError(reply, connection.address);
      await this.#pause(wantedWaitMs(reply) ?? backoffMs(tries, RETRY_MS));
    }
  }

  /** Schedules the renewal for half of the ticket's TTL, which leaves the other half for retries. */
  #storeTicket(ticket: string, ttlMs: number): void {
    this.#ticket = ticket;
    this.#renewIn(Math.min(Math.max(ttlMs / 2, RENEW_MS.soonest), RENEW_MS.latest));
  }

  #renewIn(delayMs: number, retryMs = Math.max(delayMs / 4, RETRY_MS.last)): void {
    this.#cancelTimer(this.#renewalTimer);
    this.#renewalTimer = this.#startTimer(delayMs, () => {
      if (this.ticket === null) return;
      // Schedule a retry in case this renewal fails. Receiving a new ticket cancels the retry.
      this.#renewIn(retryMs, retryMs);
      const connection = this.#owner.anyConnection();
      simulator?.mark("a client renews its ticket");
      if (connection !== null) void this.logIn(connection, { isRenewal: true });
    });
  }

  #pause(delayMs: number, earlyEnd?: Promise<unknown>): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#startTimer(delayMs, resolve);
      const end = (): void => {
        this.#cancelTimer(timer);
        resolve();
      };
      earlyEnd?.then(end, end);
    });
  }

  /** Starts a timer that `close` cancels (C4). */
  #startTimer(delayMs: number, then: () => void, turns = 1): Timer | null {
    if (this.#closed) return null;
    const fire = (): void => {
      this.#timers.delete(timer);
      then();
    };
    const timer = giveUpAfter(delayMs, fire, turns);
    this.#timers.add(timer);
    return timer;
  }

  #cancelTimer(timer: Timer | null): void {
    if (timer === null) return;
    timer();
    this.#timers.delete(timer);
  }
}
