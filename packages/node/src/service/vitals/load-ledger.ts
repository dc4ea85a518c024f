// Per-client load statistics. An *author* is a combination of user, client name and address, and has one `Tally`.
import { splitLabel } from "@raftkv/fsm";
import type { UsersView } from "@raftkv/fsm";
import type { ClientLoad } from "@raftkv/protocol";
import { PROCESS_ID } from "../../auth/client-label.js";
import type { Login } from "../../auth/login.js";
import { shownName } from "../../auth/names.js";

/** Authors beyond this number share a single tally. */
const AUTHORS_MAX = 1_000;
/** Beyond this many authors, a default name counts without its process id, so short-lived programs crowd nobody out. */
const PROCESSES_MAX = 200;
const ROUND_MS = 10_000;
/** A full ledger forgets the authors that have been idle for this many rounds. */
const IDLE_ROUNDS = 6;

export class Tally {
  reads = 0;
  writes = 0;
  bytesIn = 0;
  bytesOut = 0;
  /** The last of the ledger's rounds in which a connection looked this tally up. */
  lastRound = 0;
  readonly author: Pick<ClientLoad, "user" | "name" | "address">;

  constructor(author: Tally["author"]) {
    this.author = author;
  }

  request(isWrite: boolean, bytes = 0): void {
    if (isWrite) this.writes += 1;
    else this.reads += 1;
    this.bytesIn += bytes;
  }

  received(bytes: number): void {
    this.bytesIn += bytes;
  }

  sent(bytes: number): void {
    this.bytesOut += bytes;
  }
}

/**
 * Counts the requests and bytes of this node's own clients by author. A forwarded write counts on the client's node.
 */
export class LoadLedger {
  /** A connection looks its tally up once in each round, which tells the ledger who is still active. */
  round = 0;
  readonly #member: string;
  readonly #users: () => UsersView | null;
  readonly #tallies = new Map<string, Tally>();
  readonly #overflowTally = new Tally({ user: null, name: null, address: null });
  #roundEndsAtMs = 0;

  constructor(member: string, users: () => UsersView | null) {
    this.#member = member;
    this.#users = users;
  }

  tallyOf(login: Login, label: string): Tally {
    const users = this.#users();
    const user = users?.numbered(login.numberIn(users))?.name ?? null;
    const key = JSON.stringify([user, label]);
    let tally = this.#tallies.get(key);
    if (tally === undefined) {
      if (this.#tallies.size >= PROCESSES_MAX && PROCESS_ID.test(label))
        return this.tallyOf(login, label.replace(PROCESS_ID, ""));
      if (this.#tallies.size >= AUTHORS_MAX) return this.#overflowTally;
      const { address, name } = splitLabel(label);
      tally = new Tally({ user: user === null ? null : shownName(user), name, address });
      this.#tallies.set(key, tally);
    }
    tally.lastRound = this.round;
    return tally;
  }

  tick(nowMs: number): void {
    if (nowMs < this.#roundEndsAtMs) return;
    this.#roundEndsAtMs = nowMs + ROUND_MS;
    this.round += 1;
    const { size } = this.#tallies;
    for (const [key, { author, lastRound }] of this.#tallies) {
      const room = PROCESS_ID.test(author.name ?? "") ? PROCESSES_MAX : AUTHORS_MAX;
      if (size >= room && this.round - lastRound > IDLE_ROUNDS) this.#tallies.delete(key);
    }
  }

  list(): ClientLoad[] {
    return [...this.#tallies.values(), this.#overflowTally].flatMap(
      ({ author, bytesIn, bytesOut, reads, writes }) =>
        reads + writes + bytesOut === 0
          ? []
          : { member: this.#member, ...author, reads, writes, bytesIn, bytesOut },
    );
  }
}

/** Holds one connection's tally, so that counting a request takes neither a lookup nor an allocation. */
export class Meter {
  readonly #ledger: LoadLedger;
  readonly #label: string;
  #tally: Tally | null = null;
  #login: Login | null = null;
  #round = 0;

  constructor(ledger: LoadLedger, label: string) {
    this.#ledger = ledger;
    this.#label = label;
  }

  of(login: Login): Tally {
    if (this.#tally !== null && login === this.#login && this.#round === this.#ledger.round)
      return this.#tally;
    this.#login = login;
    this.#round = this.#ledger.round;
    return (this.#tally = this.#ledger.tallyOf(login, this.#label));
  }
}
