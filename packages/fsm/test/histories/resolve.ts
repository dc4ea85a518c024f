import { NO_SESSION, encodeInto, encodedSize, validateCommand } from "@raftkv/fsm";
import type { Command, CommandLimits, CommandResult, CommittedEntry, Envelope, Op, Txn } from "@raftkv/fsm";
import { Model } from "@raftkv/kit/model";
import type { ModelEntry, Summary } from "@raftkv/kit/model";
import type { EntrySpec, InSession } from "./history.js";
import { ToldPast } from "./past.js";

const LIMITS: CommandLimits = {
  keyBytesMax: 64 * 1024,
  valueBytesMax: 1024 * 1024,
  operationsMax: 1024,
  nestingMax: 16,
  leasesMax: 1024,
  routesMax: 1024,
  ttlMsMin: 1,
  ttlMsMax: 10 * 365 * 24 * 60 * 60 * 1000,
};

/** A log, with the results and states that the model expects for it. */
export interface Told {
  readonly entries: readonly CommittedEntry[];
  readonly results: readonly (CommandResult | null)[];
  /** The state after each entry, by log index. Index 0 is the initial state. */
  readonly summaries: readonly Summary[];
  readonly past: ToldPast;
}

const NEVER_GRANTED = 1_000_000;

/** Builds a log from generated specs, resolving each spec's relative values against the model's state at that point. */
export function resolve(specs: readonly EntrySpec[]): Told {
  const builder = new LogBuilder();
  for (const spec of specs) builder.add(spec);
  return builder;
}

class LogBuilder implements Told {
  readonly entries: CommittedEntry[] = [];
  readonly results: (CommandResult | null)[] = [];
  readonly summaries: Summary[];
  readonly past = new ToldPast();
  readonly #model = new Model();
  readonly #retryable: { readonly command: Command; readonly envelope: Envelope }[] = [];
  /** The ids of all leases and sessions ever created, including those that have ended. */
  readonly #leases: number[] = [];
  readonly #sessions: number[] = [];
  /** The last sequence number used in each session, and the numbers that were skipped. */
  readonly #lastNumbers = new Map<number, number>();
  readonly #skipped = new Map<number, number[]>();
  #term = 1;

  constructor() {
    this.summaries = [this.#model.summary()];
  }

  get #hasStamps(): boolean {
    return this.#model.settings.logFormat >= 8;
  }

  add(spec: EntrySpec): void {
    switch (spec.kind) {
      case "command": {
        const command = this.#resolved(spec.command);
        const envelope = spec.inSession === null ? NO_SESSION : this.#envelope(spec.inSession);
        // No leader lowers the log format, as the retry of an earlier raise would.
        if (command.kind !== "settingsChange" || !("logFormat" in command.settings))
          this.#retryable.push({ command, envelope });
        this.#appendCommand(command, envelope, spec.advanceMs);
        return;
      }
      case "retry": {
        const earlier = this.#retryable.at(-1 - (spec.back % Math.max(1, this.#retryable.length)));
        if (earlier !== undefined) this.#appendCommand(earlier.command, earlier.envelope, spec.advanceMs);
        return;
      }
      case "noop":
      case "configuration": {
        if (spec.newTerm) this.#term += 1;
        const body = Buffer.from("of no concern");
        this.#appendEntry(
          { term: this.#term, command: null, envelope: NO_SESSION, stampMs: 0 },
          spec.kind,
          body,
        );
      }
    }
  }

  #appendCommand(command: Command, place: Envelope, advanceMs: number): void {
    const envelope = this.#hasStamps
      ? { ...place, client: this.past.clientFor(command, this.#model.index) }
      : place;
    const stampMs = Math.max(0, this.#model.logTimeMs + advanceMs);
    const body = new Uint8Array(encodedSize(command, envelope));
    encodeInto(command, envelope, stampMs, body, 0);
    this.#appendEntry({ term: this.#term, command, envelope, stampMs }, "command", body);
    const { index } = this.#model;
    if (command.kind === "leaseGrant") this.#leases.push(command.chosen?.lease ?? index);
    if (command.kind === "sessionOpen") this.#sessions.push(index);
  }

  #appendEntry(entry: ModelEntry, kind: CommittedEntry["kind"], body: Uint8Array): void {
    const [{ keys }, hasStamps] = [this.#model, this.#hasStamps];
    const result = this.#model.apply(entry);
    if (this.#model.keys !== keys) this.past.note(entry, this.#model, hasStamps);
    this.entries.push({
      index: this.#model.index,
      term: entry.term,
      kind,
      source: body,
      bodyFrom: 0,
      end: body.length,
    });
    this.results.push(result);
    this.summaries.push(this.#model.summary());
  }

  #envelope(spec: InSession): Envelope {
    const session = this.#sessions.at(spec.session % Math.max(1, this.#sessions.length));
    if (session === undefined) return NO_SESSION;
    if (spec.unnumbered) return { session, number: 0, answeredBelow: 0, predecessor: 0 };
    const last = this.#lastNumbers.get(session) ?? 0;
    const skipped = this.#skipped.get(session) ?? [];
    this.#skipped.set(session, skipped);
    const late = spec.late ? skipped.shift() : undefined;
    const number = late ?? last + 1 + spec.skip;
    if (late === undefined) {
      for (let left = last + 1; left < number; left++) skipped.push(left);
      this.#lastNumbers.set(session, number);
    }
    const predecessor =
      spec.predecessor === "last" ? last : spec.predecessor === "missing" ? (skipped.at(-1) ?? 0) : 0;
    return { session, number, answeredBelow: Math.max(0, number - spec.unanswered), predecessor };
  }

  #resolved(command: Command): Command {
    switch (command.kind) {
      case "put":
        return { ...command, lease: this.#lease(command.lease) };
      case "txn":
        return this.#txn(command);
      case "undo": {
        // 0 and 1 stand for the key's last two changes, and other numbers for revisions that may not have changed it.
        const changes = command.changes.map(({ key, revision }) => ({
          key,
          revision:
            (revision < 2 ? this.past.changesOf(key).at(-1 - revision) : undefined) ??
            Math.max(1, this.#model.revision + 3 - revision),
        }));
        return { ...command, changes };
      }
      case "revisionRaise":
        return { ...command, revision: Math.max(1, this.#model.revision + command.revision) };
      case "streamUpkeep":
        return { ...command, version: this.#model.streams.versionOf(command.name) + command.version };
      case "leaseGrant": {
        // A small id stands for the index of an entry soon after this one.
        const lease = command.chosen?.lease ?? Infinity;
        const ahead = this.#model.index + 1 + lease;
        return lease > 10 ? command : { ...command, chosen: { lease: ahead, id: BigInt(ahead) } };
      }
      case "leaseRevoke":
        return { ...command, lease: this.#lease(command.lease) };
      case "leaseKeepAlive":
        return { ...command, leases: command.leases.map((lease) => this.#lease(lease)) };
      case "compact":
        return { ...command, revision: Math.max(0, this.#model.revision + 2 - command.revision) };
      case "catalogChange":
        return { ...command, expectedVersion: this.#model.catalog.version + command.expectedVersion };
      default:
        return command;
    }
  }

  #lease(which: number): number {
    if (which === 0) return 0;
    return which === 1
      ? NEVER_GRANTED
      : (this.#leases.at((which - 2) % Math.max(1, this.#leases.length)) ?? 0);
  }

  /** Leaves out what a node would refuse to propose: a key that is put twice. */
  #txn(txn: Txn): Txn & { kind: "txn" } {
    let made: Txn & { kind: "txn" } = { kind: "txn", compares: txn.compares, then: [], else: [] };
    for (const branch of ["then", "else"] as const) {
      for (const op of txn[branch]) {
        const longer = { ...made, [branch]: [...made[branch], this.#op(op)] };
        if (isValid(longer)) made = longer;
      }
    }
    return made;
  }

  #op(op: Op): Op {
    if (op.kind === "put") return { ...op, lease: this.#lease(op.lease) };
    if (op.kind === "get" && op.extra !== undefined && op.extra.revision !== 0)
      return {
        ...op,
        extra: { ...op.extra, revision: Math.max(1, this.#model.revision + 2 - op.extra.revision) },
      };
    return op.kind === "txn" ? this.#txn(op) : op;
  }
}

function isValid(txn: Command): boolean {
  try {
    validateCommand(txn, LIMITS);
    return true;
  } catch {
    return false;
  }
}
