import type { HashPoint } from "@raftkv/fsm";
import { encodeStateHash } from "@raftkv/protocol";
import type { PackedFrame, StateHashMessage } from "@raftkv/protocol";
import { EVERY_KEY, collectState, hashSmallState, hashWhole } from "@raftkv/store";
import type { KeysPart, Store } from "@raftkv/store";
import { logIndex } from "raft-ts";
import type { Configuration, GroupId, LogIndex, ServerId } from "raft-ts";
import { delay as pause, performance } from "@raftkv/protocol/timers";
import { ReplicaDiffersError } from "../../base/errors.js";
import type { Logger } from "../../log-lines/logger.js";
import { FIRST_KEY, valuesOf, whereOf } from "./checked-part.js";
import { Reports, dataMembers, dataVoters } from "./hash-reports.js";

/** The interval for requesting missing hashes. A member may still be hashing, or its message may have been lost. */
const ASK_AGAIN_MS = 2_000;
/** A diverged replica sends its hash this many times, `FAREWELL_MS` apart, before it goes silent. */
const FAREWELLS = 6;
const FAREWELL_MS = 500;
/** Pauses shorter than this are added up and taken later, because timers have millisecond resolution. */
const PAUSE_MS_MIN = 2;

export interface HashChecksOptions {
  readonly group: GroupId;
  readonly self: ServerId;
  /** The raftkv version. Only members with the same version compare hashes. */
  readonly version: string;
  /** Returns the current store, or null while a snapshot is replacing it. */
  readonly store: () => Store | null;
  readonly configuration: () => Configuration;
  readonly nameOf: (server: ServerId) => string;
  /** The time between rounds of checks. 0 disables them. */
  readonly intervalMs: number;
  /** The size of one check. It must be the same on all members. */
  readonly partLimits: Omit<KeysPart, "start">;
  /** The percentage of one CPU that hashing may use. */
  readonly percent: number;
  readonly send: (peer: ServerId, frame: PackedFrame) => void;
  readonly logger: Logger;
  /** Called when this replica differs from the majority. The node must then stop serving and voting. */
  readonly onDiffers: (error: ReplicaDiffersError) => void;
  readonly onFailed: (error: unknown) => void;
}

/** The state reported in the node's status and metrics. */
export interface HashChecksState {
  /** The last index at which this replica matched a majority, or 0. */
  readonly comparedIndex: number;
  /** The number of checks in which this replica matched a majority. */
  readonly compared: number;
  /** The names of the members that differ from the majority. */
  readonly differing: readonly string[];
  readonly alarm: string | null;
}

/** This replica's own result for one check. */
interface OwnCheck {
  readonly index: LogIndex;
  /** Null while the hash is being computed. */
  hash: string | null;
  /** The first key of the next part, or null if this is the last part or hashing has not finished. */
  next: Uint8Array | null;
  where: string;
  /** Whether all members have reported the same hash. */
  isAgreed: boolean;
}

/**
 * Compares the replicas in the background. The leader appends a check entry, and each replica slowly hashes its state
 * as of that entry and sends the hash to the others. A replica that differs from the majority of the data voters stops
 * permanently.
 *
 * Old revisions cannot be garbage-collected during a check. To keep checks short, each covers only one key range,
 * called a part. A round is a series of checks that covers all keys. With an older log format, one check covers all
 * keys.
 */
export class HashChecks {
  readonly #options: HashChecksOptions;
  readonly #reports = new Reports();
  readonly #differing = new Set<ServerId>();
  /** The latest check, or null if there has been none or it was abandoned. */
  #own: OwnCheck | null = null;
  /** Whether all members matched in every earlier part of the current round. */
  #isWhole = false;
  #lastMs = performance.now();
  #askedMs = 0;
  #comparedIndex = logIndex(0);
  #compared = 0;
  /** A mismatch between replicas for which no hash has a majority. */
  #tie: { readonly message: string; readonly hashes: ReadonlyMap<ServerId, string> } | null = null;
  #stopped = false;

  constructor(options: HashChecksOptions) {
    this.#options = options;
  }

  get state(): HashChecksState {
    const members = this.#others();
    const names = [...this.#differing]
      .filter((server) => members.includes(server))
      .map(this.#options.nameOf)
      .sort();
    const differ =
      names.length === 0
        ? null
        : `${names.join(", ")} differ${names.length === 1 ? "s" : ""} from the majority`;
    // A tie (conflicting hashes without a majority) raises the alarm. Leave out the hashes of members that have since
    // been removed or found to differ. If the remaining hashes agree, the tie is resolved without waiting for another
    // check.
    const left = [...(this.#tie?.hashes ?? [])].filter(
      ([server]) =>
        server === this.#options.self || (members.includes(server) && !this.#differing.has(server)),
    );
    const isOpen = new Set(left.map(([, hash]) => hash)).size > 1;
    return {
      comparedIndex: this.#comparedIndex,
      compared: this.#compared,
      differing: names,
      alarm: isOpen ? (this.#tie?.message ?? null) : differ,
    };
  }

  /**
   * Returns the first key of the check that the leader should propose now, or null. The next part starts once all
   * members agree on the previous part. Waiting for all gives a slow member time to finish, and a diverged member time
   * to notice. If a member is down, the next part starts after the full interval instead.
   */
  due(nowMs: number): Uint8Array | null {
    const { intervalMs } = this.#options;
    const own = this.#own;
    if (intervalMs === 0 || this.#stopped || own?.hash === null) return null;
    const goesOn = own !== null && own.isAgreed && own.next !== null;
    if (!goesOn && nowMs - this.#lastMs < intervalMs) return null;
    if (this.#others().length === 0) return null;
    return own?.next ?? FIRST_KEY;
  }

  /** Starts hashing the state as of the check entry, which is being applied right now. */
  begin(point: HashPoint): void {
    this.#lastMs = performance.now();
    if (this.#stopped) return;
    const { logger } = this.#options;
    if (this.#own?.hash === null) {
      logger.info(
        { index: point.index },
        `no hash at index ${point.index}: the hash at index ${this.#own.index} is still being computed`,
      );
      return;
    }
    const start = point.start ?? FIRST_KEY;
    const { isAgreed = false, next = null } = this.#own ?? {};
    const goesOn = isAgreed && next !== null && Buffer.compare(next, start) === 0;
    this.#isWhole = start.length === 0 || (this.#isWhole && goesOn);
    const own = { index: logIndex(point.index), hash: null, next: null, where: "", isAgreed: false };
    this.#own = own;
    this.#read(point, own).catch((error: unknown) => this.#unreadable(own, error));
  }

  received(from: ServerId, message: StateHashMessage): void {
    const { asks, hash, index, version } = message;
    // Different versions may compute different hashes for equal replicas.
    if (version !== this.#options.version) return;
    if (this.#stopped || !this.#reports.add(index, from, hash)) return;
    const own = this.#reports.at(index).get(this.#options.self);
    if (own === undefined) return;
    if (asks) this.#sendHash([from], index, own, false);
    this.#compare(index);
  }

  tick(nowMs: number): void {
    const own = this.#own;
    if (own === null || own.hash === null || this.#stopped || nowMs - this.#askedMs < ASK_AGAIN_MS) return;
    const known = this.#reports.at(own.index);
    const missing = this.#others().filter((server) => !known.has(server));
    this.#askedMs = nowMs;
    this.#sendHash(missing, own.index, own.hash, true);
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Sends this replica's hash to the others several times, because the connections may not be up yet. */
  async farewell(): Promise<void> {
    const { hash = null, index = logIndex(0) } = this.#own ?? {};
    if (hash === null) return;
    for (let times = 0; times < FAREWELLS; times += 1) {
      this.#sendHash(this.#others(), index, hash, false);
      await pause(FAREWELL_MS, { ref: false });
    }
  }

  #others(): ServerId[] {
    const { configuration, self } = this.#options;
    return dataMembers(configuration()).filter((server) => server !== self);
  }

  /** Hashes this replica's part, sends the hash to the others, and compares it with those received so far. */
  async #read(point: HashPoint, own: OwnCheck): Promise<void> {
    const start = point.start ?? FIRST_KEY;
    // The state other than keys is hashed once per round. Capture it now, before later entries change it.
    const state = start.length === 0 ? hashedState(point) : Promise.resolve("");
    const values = valuesOf(point.index, this.#options.store()?.keys ?? 0);
    const part = point.start === null ? EVERY_KEY : { ...this.#options.partLimits, start, ...values };
    // A round that leaves values out may miss the one that raised an alarm, and must not clear it.
    if (part.values !== undefined) this.#isWhole = false;
    // Wait until the batch that contains the check entry has been applied.
    await Promise.resolve();
    const contents = this.#options.store()?.hashSlowly(point.revision, part, this.#pace());
    const [stateHash, hashed] = await Promise.all([state, contents]);
    if (this.#own !== own || this.#stopped) return;
    if (hashed === undefined) {
      this.#own = null;
      return;
    }
    const { hash, next } = hashed;
    own.hash = hashWhole(point, hash, stateHash);
    own.next = next;
    own.where = whereOf(start, next);
    // A check blocks garbage collection. Count the interval from the end of the check, so that collection can run.
    this.#lastMs = performance.now();
    this.#reports.add(own.index, this.#options.self, own.hash);
    this.#askedMs = performance.now();
    this.#sendHash(this.#others(), own.index, own.hash, true);
    this.#compare(own.index);
  }

  /** Returns a function that pauses after each piece of hashing, so that hashing uses only `percent` of a CPU. */
  #pace(): (tookMs: number) => Promise<void> {
    const factor = 100 / this.#options.percent - 1;
    let owedMs = 0;
    return async (tookMs) => {
      owedMs += tookMs * factor;
      if (owedMs < PAUSE_MS_MIN) return;
      const startMs = performance.now();
      await pause(owedMs, { ref: false });
      owedMs -= performance.now() - startMs;
    };
  }

  /** If the store was closed or the revision compacted, the check is skipped. Any other error means damage. */
  #unreadable(own: { readonly index: LogIndex }, error: unknown): void {
    if (this.#own === own) this.#own = null;
    if (this.#stopped) return;
    const { code, message } = error as { readonly code?: unknown; readonly message: string };
    if (code === "CLOSED" || code === "COMPACTED") {
      this.#options.logger.info({ index: own.index }, `no hash at index ${own.index}: ${message}`);
      return;
    }
    this.#options.onFailed(error);
  }

  #sendHash(peers: readonly ServerId[], index: LogIndex, hash: string, asks: boolean): void {
    const { group, send, version } = this.#options;
    const bytes = encodeStateHash({ group, index, hash, asks, version });
    for (const peer of peers) send(peer, bytes);
  }

  #compare(index: LogIndex): void {
    const { configuration, logger, nameOf, onDiffers, self } = this.#options;
    const known = this.#reports.at(index);
    const found = known.get(self);
    if (found === undefined) return;
    const verdict = this.#reports.verdict(index, dataVoters(configuration()));
    const latest = index === this.#own?.index ? this.#own : null;
    // A tie is reported only for the latest check. A majority verdict is acted on for an older check too.
    if (verdict.kind === "open" || (verdict.kind === "tie" && latest === null)) return;
    const where = latest?.where ?? "";
    if (verdict.kind === "tie") {
      const message = [...known]
        .map(([server, hash]) => `${nameOf(server)} ${hash.slice(0, 16)}`)
        .sort()
        .join(", ");
      const tie = `replicas differ at index ${index}${where}, and no majority says yet which is right: ${message}`;
      if (tie !== this.#tie?.message) logger.error({ index }, tie);
      this.#tie = { message: tie, hashes: new Map(known) };
      return;
    }
    const right = verdict.hash;
    if (found !== right) {
      const agreed = [...known]
        .filter(([, hash]) => hash === right)
        .map(([server]) => nameOf(server))
        .sort();
      onDiffers(new ReplicaDiffersError({ index, expected: right, found, agreed, where }));
      return;
    }
    if (index > this.#comparedIndex) {
      this.#comparedIndex = index;
      this.#compared += 1;
    }
    this.#compareOthers(index, where, right);
    if (latest !== null) this.#conclude(latest, right);
  }

  #compareOthers(index: LogIndex, where: string, right: string): void {
    const { logger, nameOf } = this.#options;
    const members = this.#others();
    for (const server of this.#differing) if (!members.includes(server)) this.#differing.delete(server);
    for (const [server, hash] of this.#reports.at(index)) {
      if (hash === right || !members.includes(server) || this.#differing.has(server)) continue;
      this.#differing.add(server);
      logger.error(
        { index, peer: nameOf(server), expected: right, found: hash },
        `${nameOf(server)} differs from the majority at index ${index}${where}: it must be replaced`,
      );
    }
  }

  /**
   * Records whether all members agree on this part. The alarm is cleared only if they agreed on every part of a round.
   */
  #conclude(latest: OwnCheck, right: string): void {
    const known = this.#reports.at(latest.index);
    latest.isAgreed = this.#others().every((server) => known.get(server) === right);
    if (!latest.isAgreed || latest.next !== null || !this.#isWhole) return;
    this.#differing.clear();
    this.#tie = null;
  }
}

function hashedState({ floor, state }: HashPoint): Promise<string> {
  return collectState(state()).then((pieces) => hashSmallState(pieces, floor));
}
