import { RaftKvError } from "@raftkv/client";
import type { Auth, KeyValue } from "@raftkv/client";
import { allows, canLogIn } from "./model.js";
import type { Account, Change, Need, State } from "./model.js";

/** A running request uses its probe to report to the oracle. */
export interface Probe {
  /** The value for the request's puts. No other request has it. */
  readonly value: string;
  /** Reports an entry that the request has read. */
  readonly saw: (entry: KeyValue | null | undefined) => void;
  /** Reports that the answer has revealed something for which `need` is required. */
  readonly revealed: (need: Need) => void;
}

export interface Request {
  readonly what: string;
  readonly need: Need;
  /**
   * A lagging node may use outdated permissions to accept a watch, and to accept or deny a serializable read. The data
   * that it returns must then be just as old (A2).
   */
  readonly stale?: "acceptance" | "verdict";
  send(probe: Probe): Promise<unknown>;
}

interface Attempt {
  readonly account: Account;
  readonly request: Request;
  /** The number of the last state that was acknowledged before the call. */
  readonly from: number;
  /** The error, if it promises that the request had no effect. */
  failure: string | null;
  wasSeen: boolean;
}

/**
 * Judges each request when it ends. Root makes one change at a time, so the states form a sequence. A request can have
 * met any state from the last one that was acknowledged before its call to the last one that root has asked for.
 */
export class Oracle {
  readonly #states: State[] = [{ enabled: false, authRevision: 1, users: new Map(), roles: new Map() }];
  readonly #attempts = new Map<string, Attempt>();
  readonly #tell: (text: string) => void;
  #acknowledged = 0;

  constructor(tell: (text: string) => void) {
    this.#tell = tell;
  }

  get state(): State {
    return this.#states[this.#acknowledged] as State;
  }

  /** Calls must not overlap, and `auth` must outwait the faults, so that every change has a known outcome. */
  async change(auth: Auth, change: Change): Promise<void> {
    const next = structuredClone(this.state);
    const expected = change.apply(next);
    this.#states.push(next);
    this.#tell(`state ${this.#acknowledged + 1} is asked for: ${change.what}`);
    const error = await change.send(auth).then(
      () => null,
      (cause: RaftKvError) => cause,
    );
    if ((error?.code ?? null) !== expected)
      throw new Error(`"${change.what}" must end with ${expected ?? "success"}, not ${error ?? "success"}`);
    this.#acknowledged += 1;
    this.#tell(`state ${this.#acknowledged} is acknowledged`);
  }

  /** Returns whether the request was authorized. @throws {RaftKvError} the request has ended without a verdict. */
  async attempt(account: Account, request: Request): Promise<boolean> {
    const attempt: Attempt = { account, request, from: this.#acknowledged, failure: null, wasSeen: false };
    const value = `v${this.#attempts.size}`;
    this.#attempts.set(value, attempt);
    try {
      await request.send({
        value,
        saw: (entry) => this.#saw(attempt, entry?.text() ?? ""),
        revealed: (need) => this.#mustAllow(attempt, "has revealed too much", attempt.from, need),
      });
    } catch (error) {
      if (!(error instanceof RaftKvError) || !error.outcomeKnown) throw error;
      attempt.failure = error.code;
      this.#mustHaveNoEffect(attempt);
      if (!["LOGIN_FAILED", "PERMISSION_DENIED", "UNAUTHENTICATED"].includes(error.code)) throw error;
      if (!this.#isJustified(attempt, error)) this.#fail(attempt, `was wrongly denied: ${error.message}`);
      return false;
    }
    if (request.stale === undefined) this.#mustAllow(attempt, "has succeeded without permission");
    return true;
  }

  #isJustified({ account, from, request }: Attempt, { code }: RaftKvError): boolean {
    const states = this.#states.slice(from);
    // A client that has a password answers UNAUTHENTICATED with a login.
    if (code === "UNAUTHENTICATED" && account.user !== null) return false;
    // A password that was fetched before the call may already be outdated.
    if (code === "LOGIN_FAILED")
      return account.password === null || states.some((state) => !canLogIn(state, account));
    return request.stale === "verdict" || states.some((state) => !allows(state, account, request.need));
  }

  /** A value proves that its write took effect, and that the reader has met a state at least as new as the writer's. */
  #saw(reader: Attempt, value: string): void {
    const writer = this.#attempts.get(value);
    if (writer === undefined) return;
    this.#mustAllow(reader, `has read ${value}, written after state ${writer.from}`, writer.from);
    if (writer.wasSeen) return;
    writer.wasSeen = true;
    this.#mustHaveNoEffect(writer);
    this.#mustAllow(writer, `has written ${value} without permission`);
  }

  #mustHaveNoEffect(attempt: Attempt): void {
    if (attempt.wasSeen && attempt.failure !== null)
      this.#fail(attempt, `has taken effect although it failed with ${attempt.failure}`);
  }

  #mustAllow(attempt: Attempt, otherwise: string, from = attempt.from, need = attempt.request.need): void {
    if (!this.#states.slice(from).some((state) => allows(state, attempt.account, need)))
      this.#fail(attempt, otherwise);
  }

  #fail({ account, from, request }: Attempt, what: string): never {
    const who = `${account.user ?? "nobody"} (password ${account.password ?? "any"})`;
    throw new Error(`${request.what} by ${who} in states ${from} to ${this.#states.length - 1} ${what}`);
  }
}
