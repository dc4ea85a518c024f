import type { ClientRef, Command } from "@raftkv/fsm";
import type { Model, ModelChange, ModelEntry } from "@raftkv/kit/model";

const CLIENTS = ["shop", "till", "two words", "", "\u{1f968}"];
/** The number of the first client. Lower numbers are reserved for the cluster itself. */
const FIRST_NUMBER = 4;
const OWN_KINDS: Partial<Record<Command["kind"], string>> = {
  expire: "expiry",
  clock: "leaseExpiry",
  streamUpkeep: "streamUpkeep",
};

/** The history shows these fields for each revision. */
export interface Shown {
  readonly revision: number;
  readonly puts: number;
  readonly deletes: number;
  /** The author's kind and the client's name, or null without a stamp. */
  readonly author: string | null;
}

/** A model of the history: it records a log's changes and their authors (F13, F16). */
export class ToldPast {
  readonly #revisions: { revision: number; changes: readonly ModelChange[]; author: string | null }[] = [];
  /** The names of the clients that have changed a key, in the order of their numbers. */
  readonly #numbered: string[] = [];

  /**
   * Picks an entry's client. Some entries name a known client by its label instead of its number, as a member does that
   * has not applied the client's first change yet.
   */
  clientFor({ kind }: Command, index: number): ClientRef {
    const name = CLIENTS[index % (CLIENTS.length + 1)];
    if (name === undefined || kind in OWN_KINDS || kind === "revisionRaise" || kind === "catalogChange")
      return 0;
    const at = this.#numbered.indexOf(name);
    return at < 0 || index % 7 === 0 ? `10.0.0.1 ${name}` : FIRST_NUMBER + at;
  }

  note(
    { command, envelope: { client = 0 } }: ModelEntry,
    { keys: { changes }, revision }: Model,
    hasStamps: boolean,
  ): void {
    if (command === null || changes.length === 0) return;
    const name =
      typeof client === "string"
        ? client.slice(client.indexOf(" ") + 1)
        : this.#numbered[client - FIRST_NUMBER];
    if (name !== undefined && !this.#numbered.includes(name)) this.#numbered.push(name);
    const author = hasStamps ? `${OWN_KINDS[command.kind] ?? "client"} ${name ?? null}` : null;
    this.#revisions.push({ revision, changes, author });
  }

  /** Returns the revisions that changed a key, ascending. */
  changesOf(key: Uint8Array): number[] {
    return this.#revisions
      .filter(({ changes }) => changes.some((change) => Buffer.compare(change.key, key) === 0))
      .map(({ revision }) => revision);
  }

  /** Returns the history, newest first. Of the changes up to the floor, it has only the live versions. */
  shownAt(newest: number, floor: number): Shown[] {
    return this.#revisions
      .flatMap(({ author, changes, revision }) => {
        const isLive = ({ key, kv }: ModelChange): boolean =>
          kv !== null && this.changesOf(key).findLast((one) => one <= floor) === revision;
        const shown = changes.filter((change) => revision <= newest && (revision > floor || isLive(change)));
        const deletes = shown.filter(({ kv }) => kv === null).length;
        return shown.length === 0 ? [] : [{ revision, puts: shown.length - deletes, deletes, author }];
      })
      .reverse();
  }
}
