// The model of the stamps, written from the rules F13 and F16. It follows the log, and never forgets a client.
import type { Command, Envelope } from "@raftkv/fsm";
import { contains } from "@raftkv/kit/model";
import type { ModelChange } from "@raftkv/kit/model";
import type { Author, KeyRange, RevisionSummary } from "@raftkv/protocol";
import { agrees, shown } from "./agrees.js";
import type { Step } from "./ledger.js";

const FIRST_CLIENT = 4;
const OWN_KINDS: Partial<Record<Command["kind"], Author["kind"]>> = {
  expire: "expiry",
  clock: "leaseExpiry",
  streamUpkeep: "streamUpkeep",
};
const NOBODY = { user: null, client: null, address: null };

/** An entry that told the time. */
interface Agreement {
  readonly step: Step;
  readonly originMs: number;
}

/** A revision that changed keys. */
export interface Stamped {
  readonly step: Step;
  /** It is null before log format 8. */
  readonly author: Author | null;
  readonly logTimeMs: number;
  /** False if the leader had not yet applied its first entry, which starts its log time (F5). */
  readonly isTimed: boolean;
  agreement: Agreement | null;
}

export interface Logged {
  readonly client: Envelope["client"];
  readonly user: string | null;
  readonly logTimeMs: number;
  readonly isTimed: boolean;
  readonly hasStamps: boolean;
}

export class Stamps {
  /** The oldest comes first. */
  readonly byRevision = new Map<number, Stamped>();
  readonly #byKey = new Map<string, Stamped[]>();
  readonly #labels: string[] = [];
  #agreement: Agreement | null = null;
  #undated: Stamped[] = [];

  note(step: Step, { client = 0, hasStamps, isTimed, logTimeMs, user }: Logged): void {
    const { changes, command, revision, term } = step;
    if (this.#agreement?.step.term !== term) this.#agreement = null;
    if (command?.kind === "calendar") {
      this.#agreement = command.originMs === 0 ? null : { step, originMs: command.originMs };
      if (this.#agreement !== null)
        for (const one of this.#undated.splice(0)) one.agreement = this.#agreement;
    }
    if (command === null || changes.length === 0) return;
    if (typeof client === "string" && !this.#labels.includes(client)) this.#labels.push(client);
    const label = typeof client === "string" ? client : this.#labels[client - FIRST_CLIENT];
    const [, address = null, name = null] = /^(\S*) (.*)$/s.exec(label ?? "") ?? [];
    const kind = OWN_KINDS[command.kind] ?? "client";
    const author = kind === "client" ? { kind, user, client: name, address } : { kind, ...NOBODY };
    const stamped = {
      step,
      author: hasStamps ? author : null,
      logTimeMs,
      isTimed,
      agreement: this.#agreement,
    };
    this.byRevision.set(revision, stamped);
    if (stamped.agreement === null) this.#undated.push(stamped);
    for (const { key } of changes) {
      const name = Buffer.from(key).toString("latin1");
      if (this.#byKey.get(name)?.push(stamped) === undefined) this.#byKey.set(name, [stamped]);
    }
  }

  /** Returns the revision that changed a key last, up to `revision`. */
  lastChange(key: Uint8Array, revision: number): Stamped | undefined {
    return this.#byKey
      .get(Buffer.from(key).toString("latin1"))
      ?.findLast(({ step }) => step.revision <= revision);
  }

  /** Returns a revision's changes that the history shows: up to the floor, those are only the live versions (S8). */
  visible({ step }: Stamped, range: KeyRange, floor: number): ModelChange[] {
    const isLive = ({ key, kv }: ModelChange): boolean =>
      kv !== null && this.lastChange(key, floor)?.step === step;
    return step.changes.filter(
      (change) => contains(range, change.key) && (step.revision > floor || isLive(change)),
    );
  }

  /**
   * @param from is the earliest entry after which the summary may have been read.
   * @param viewer is the user who has read it, or null for one who may see every author.
   * @throws {Error} the summary has another author or time than the log gives it.
   */
  check(
    where: string,
    { author, isTimeApproximate, revision, timeMs }: Omit<RevisionSummary, "keys">,
    from: Step,
    viewer: string | null,
  ): void {
    const stamped = this.byRevision.get(revision);
    const actual = { author, isTimeApproximate, timeMs };
    if (stamped === undefined) throw new Error(`${where} shows revision ${revision}, which changed no key`);
    const isGuess = isTimeApproximate && sureTimeOf(stamped, from) === null && stamped.author !== null;
    const isLate = stamped.author !== null && (stamped.agreement ?? stamped).step.term !== stamped.step.term;
    const time = isGuess ? {} : { timeMs: timeOf(stamped), isTimeApproximate: isLate };
    const expected = { author: seenBy(viewer, stamped.author), ...time };
    if (!agrees(expected, actual))
      throw new Error(
        `${where} has a wrong stamp: ${shown(actual)} instead of ${shown(expected)} at ${revision}`,
      );
  }
}

export function timeOf({ agreement, author, logTimeMs }: Stamped): number | null {
  return author === null || agreement === null ? null : logTimeMs + agreement.originMs;
}

/** Returns the time if no reader after the entry `from` has to guess it. */
export function sureTimeOf(stamped: Stamped, from: Step): number | null {
  const agreedAt = stamped.agreement?.step.index ?? Infinity;
  return agreedAt <= Math.max(from.index, stamped.step.index) ? timeOf(stamped) : null;
}

/** Only root sees other users (A10). */
export function seenBy(viewer: string | null, author: Author | null): Author | null {
  return viewer === null || author?.kind !== "client" || author.user === viewer
    ? author
    : { kind: "hidden", ...NOBODY };
}
