import { MEMBER_USER, NO_SESSION, STAMPS_FORMAT, decode } from "@raftkv/fsm";
import type { Catalog, Command, CommandResult } from "@raftkv/fsm";
import { Model, trimPointOf } from "@raftkv/kit/model";
import type { ModelChange, ModelKeys, ModelQuota, ModelStreams } from "@raftkv/kit/model";
import type { Machine, World } from "@raftkv/kit/sim";
import type { MetadataSlices, Store } from "@raftkv/store";
import { agrees, shown } from "./agrees.js";
import type { Application, Replica, Metadata, Written } from "./probe.js";
import { Stamps } from "./stamps.js";

/** Encoding the metadata is too slow for every entry, so the replicas are compared at every such index. */
const COMPARED_EVERY = 32;
const TRACE_FORMAT = 10;

/** An entry of the log, and the model's state after it. */
export interface Step {
  readonly index: number;
  readonly term: number;
  /** The time at which the first replica applied the entry. */
  readonly atMs: number;
  /** Null for a no-op or a configuration. */
  readonly command: Command | null;
  readonly result: CommandResult | null;
  readonly changes: readonly ModelChange[];
  readonly revision: number;
  readonly floor: number;
  /** Whether the stamp of an undo tells how far back it went (F17). */
  readonly hasTraces: boolean;
  readonly elapsedMs: number;
  /** Whether the time that has passed since the last term will not be counted (F11). */
  readonly isGapIgnored: boolean;
  readonly keys: ModelKeys;
  readonly streams: ModelStreams;
  readonly catalog: Catalog;
  readonly quotas: readonly ModelQuota[];
}

/**
 * Runs the reference model beside the replicas. The first replica that applies an entry feeds it to the model. Every
 * application, on any replica and after any restart, must then give the model's result and make the model's changes (F1).
 */
export class Ledger {
  readonly model = new Model();
  /** The step of index 0 is the empty cluster. */
  readonly steps: Step[] = [];
  readonly stamps = new Stamps();
  /** The last time at which a replica was seen in a log format without stamps. */
  unstampedAtMs = 0;
  /** The latest replica of each process. */
  readonly #replicas = new WeakMap<object, Replica>();
  readonly #world: World;
  /** The pieces of the metadata at some indexes, as the first replica had them. */
  readonly #states = new Map<number, ReadonlyMap<string, string>>();

  constructor(world: World) {
    this.#world = world;
    this.#note(null, null, []);
  }

  get last(): Step {
    return this.steps.at(-1) as Step;
  }

  replicaOf({ process }: Machine): Replica | undefined {
    return process === null ? undefined : this.#replicas.get(process);
  }

  /** A store that returns to its checkpoint, or that comes from a snapshot, must hold the state of its index (S3, S10). */
  opened(replica: Replica): void {
    const { past, state, store } = replica;
    if (this.#world.current !== null) this.#replicas.set(this.#world.current, replica);
    if (!past.hasStamps) this.unstampedAtMs = this.#world.nowMs;
    const { index } = store.applied;
    this.#comparePosition("after opening its store", store, state, this.steps[index] ?? this.last);
    this.#compareState("after opening its store", index, state.encode(Infinity));
  }

  /** A checkpoint or snapshot takes several turns to encode the metadata, but must show it as it was at first (S5). */
  sampled(store: Store, state: Metadata, slices: MetadataSlices): MetadataSlices {
    const { index } = store.applied;
    this.#compareState("at the start of a checkpoint or snapshot", index, state.encode(Infinity));
    return this.#comparedAtEnd(index, slices);
  }

  applied(application: Application, written: Written[]): void {
    const { denial, entry, result, state, store } = application;
    const step = this.steps[entry.index] ?? this.#feed(application, written.length);
    const when = (): string => `in entry ${entry.index}, ${shown(step.command)},`;
    if (step.term !== entry.term) this.#differs(when(), "the term", step.term, entry.term);
    // The answer to a denied retry depends on the users, which the model does not know.
    if (denial === null && !agrees(step.result, result))
      this.#differs(when(), "the result", step.result, result);
    const expected = step.changes.map(({ key, kv, previous }) => ({
      key,
      value: kv?.value ?? null,
      lease: kv?.lease ?? 0,
      versionBefore: previous?.version ?? 0,
    }));
    if (!agrees(expected, written)) this.#differs(when(), "the changes", expected, written);
    this.#comparePosition(`after entry ${entry.index}`, store, state, step);
    if (entry.index % COMPARED_EVERY === 0)
      this.#compareState("while applying", entry.index, state.encode(Infinity));
  }

  #feed({ command: allowed, denial, entry, result, state }: Application, changes: number): Step {
    const { model } = this;
    const { bodyFrom, end, index, source, term } = entry;
    while (model.index < index - 1) {
      model.apply({ term, command: null, envelope: NO_SESSION, stampMs: 0 });
      this.#note(null, null, []);
    }
    const { command: logged, envelope, stampMs } = decode(Buffer.from(source.subarray(bodyFrom, end)));
    // The permissions may have taken some leases out of a keep-alive.
    const command = allowed?.kind === "leaseKeepAlive" ? allowed : logged;
    this.#checkProposal(command);
    const { users } = state;
    const isAboutUsers =
      command.kind === "authChange" || (result.kind === "refused" && result.code === "USER_NOT_FOUND");
    const given = denial ?? (isAboutUsers ? result : null);
    const { user: number = 0 } = envelope;
    const name = users.numbered(number)?.name ?? null;
    const isRoot = number === MEMBER_USER || (users.enabled && users.rightsOf(number)?.isRoot === true);
    const { keys } = model;
    const hasStamps = model.settings.logFormat >= STAMPS_FORMAT;
    // The seed decides how many chunks an entry deletes, so the model demands only that it makes progress.
    const chunksMax = Math.max(1, changes);
    const expected = model.apply({
      term,
      command,
      envelope,
      stampMs,
      chunksMax,
      user: { name, isRoot },
      ...(given && { given }),
    });
    if (isAboutUsers) model.keepQuotasOf((one) => users.named(one) !== null);
    const step = this.#note(command, expected, model.keys === keys ? [] : model.keys.changes);
    const user = name === null ? null : Buffer.from(name, "latin1").toString();
    this.stamps.note(step, {
      client: envelope.client,
      user,
      logTimeMs: model.logTimeMs,
      isTimed: stampMs > 0,
      hasStamps,
    });
    return step;
  }

  /** Replicas trim as far as the leader says, so the leader must not ask for more than the stream's limits allow. */
  #checkProposal(command: Command): void {
    if (command.kind !== "streamUpkeep") return;
    const stream = this.model.streams.find(command.name);
    if (stream?.version !== command.version) return;
    const allowed = trimPointOf(stream, command.nowMs);
    if (command.seq > allowed)
      this.#world.fail(
        new Error(`the leader proposes ${shown(command)}, but the limits keep record ${allowed}`),
      );
  }

  #note(command: Command | null, result: CommandResult | null, changes: readonly ModelChange[]): Step {
    const { calendar, catalog, floor, index, keys, logTimeMs, revision, streams, term } = this.model;
    const [atMs, elapsedMs] = [this.#world.current?.nowMs ?? 0, logTimeMs + calendar.skippedMs];
    this.steps.push({
      index,
      term,
      atMs,
      command,
      result,
      changes,
      revision,
      floor,
      hasTraces: this.model.settings.logFormat >= TRACE_FORMAT,
      elapsedMs,
      isGapIgnored: calendar.isForfeited,
      keys,
      streams,
      catalog,
      quotas: this.model.quotas(),
    });
    return this.last;
  }

  #comparePosition(
    when: string,
    store: Store,
    state: Metadata,
    { elapsedMs, floor, keys, quotas, revision }: Step,
  ): void {
    const expected = { revision, floor, keys: keys.all().length, elapsedMs, quotas };
    const actual = {
      revision: store.revision,
      floor: store.compactionFloor,
      keys: store.keys,
      elapsedMs: state.elapsedMs,
      quotas: state.sharing.quotas(),
    };
    if (!agrees(expected, actual)) this.#differs(when, "the position", expected, actual);
  }

  *#comparedAtEnd(index: number, slices: MetadataSlices): MetadataSlices {
    const all = [];
    for (const slice of slices) {
      all.push(slice);
      yield slice;
    }
    this.#compareState("in a checkpoint or snapshot", index, all);
  }

  #compareState(when: string, index: number, slices: MetadataSlices): void {
    const pieces = new Map<string, string>();
    for (const [name, bytes] of slices)
      pieces.set(name, (pieces.get(name) ?? "") + Buffer.from(bytes).toString("hex"));
    const first = this.#states.get(index);
    if (first === undefined) return void this.#states.set(index, pieces);
    for (const name of new Set([...first.keys(), ...pieces.keys()]))
      if (first.get(name) !== pieces.get(name))
        this.#differs(
          when,
          `the ${name} of index ${index}`,
          first.get(name) ?? null,
          pieces.get(name) ?? null,
        );
  }

  #differs(when: string, what: string, expected: unknown, actual: unknown): void {
    const name = this.#world.current?.machine.name;
    this.#world.fail(
      new Error(
        `${name} diverges in ${what}: ${when} it has\n${shown(actual)} instead of\n${shown(expected)}`,
      ),
    );
  }
}
