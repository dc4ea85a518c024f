// Judges answers against the sequence of states that a watch has reported. The revisions give the writes a total order,
// so no search is needed: each answer is placed at the earliest revision that real time allows.
import { shownLease } from "@raftkv/protocol";
import type { KeyValue } from "@raftkv/protocol";

/** Maps each key to a text with all the fields of its entry. */
export type State = ReadonlyMap<string, string>;

/** An answer that a client has received from a node. */
export interface Answer {
  /** The request and its node. */
  readonly what: string;
  /** The number of answers that any client had received before the request was sent. */
  readonly after: number;
  /**
   * How the answer is tied to real time.
   * - "changed": the request has created `revision`.
   * - "latest": the node has reported `revision` as its latest.
   * - "past": the answer describes `revision`, which may be old.
   * - "unreported": the answer must be true of some revision that was the latest during the request.
   */
  readonly kind: "changed" | "latest" | "past" | "unreported";
  readonly revision: number;
  readonly data?: { readonly shown: string; readonly expected: (state: State) => string };
}

export function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("latin1");
}

export function describeEntry(entry: Omit<KeyValue, "key">): string {
  const { createRevision, lease, modRevision, value, version } = entry;
  const numbers = `mod ${modRevision}, create ${createRevision}, version ${version}, lease ${shownLease(lease)}`;
  return `${JSON.stringify(textOf(value))} (${numbers})`;
}

export class Timeline {
  readonly answers: Answer[] = [];
  /** Each state holds from its revision until the next one's. Null stands for revisions that the watch has missed. */
  readonly #steps: { readonly from: number; readonly state: State | null }[] = [{ from: 0, state: null }];
  /** The highest revision that an answer has reported. */
  toldRevision = 0;
  /** The states are known up to this revision. */
  knownRevision = 0;

  told(answer: Answer): void {
    this.answers.push(answer);
    this.toldRevision = Math.max(this.toldRevision, answer.revision);
  }

  get state(): State {
    return this.#steps.at(-1)?.state ?? new Map();
  }

  reached(revision: number, state: State): void {
    this.#steps.push({ from: revision, state });
    this.knownRevision = revision;
  }

  /** Notes that the revisions after the known ones were compacted before the watch received them. */
  missed(): void {
    this.#steps.push({ from: this.knownRevision + 1, state: null });
  }

  /** Returns a sentence for each answer that no linearization allows. */
  findings(): string[] {
    const findings: string[] = [];
    /** Element n is the revision that the first n answers prove to have existed. */
    const proofs = [{ revision: 0, what: "nothing" }];
    for (const answer of this.answers) {
      const before = proofs[answer.after] as (typeof proofs)[number];
      const placed = this.#place(answer, before.revision);
      if (typeof placed === "string")
        findings.push(
          `${answer.what} ${placed}; before, ${before.what} had shown revision ${before.revision}`,
        );
      const highest = proofs.at(-1) as (typeof proofs)[number];
      const isHigher = typeof placed === "number" && placed > highest.revision;
      // A stale get can happen to fit a later state. The next answer then gets the blame, so the get's data is named.
      const what = answer.kind === "unreported" ? `${answer.what} with ${answer.data?.shown},` : answer.what;
      proofs.push(isHigher ? { revision: placed, what } : highest);
    }
    return findings;
  }

  /** Returns the earliest revision at which the answer can have been true, or what is wrong with the answer. */
  #place({ data, kind, revision }: Answer, floor: number): number | string {
    if (kind === "changed" ? revision <= floor : kind === "latest" && revision < floor)
      return `reports the old revision ${revision}`;
    const from = kind === "unreported" ? floor : revision;
    if (data === undefined) return from;
    const at = this.#steps.findLastIndex((step) => step.from <= from);
    const candidates = this.#steps.slice(at, kind === "unreported" ? undefined : at + 1);
    const found = candidates.find(({ state }) => state === null || data.expected(state) === data.shown);
    if (found !== undefined) return Math.max(from, found.from);
    return `shows ${data.shown}, but revision ${from} has ${data.expected(candidates[0]?.state as State)}`;
  }
}
