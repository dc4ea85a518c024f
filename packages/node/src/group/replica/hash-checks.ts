import { simulator, tunable } from "@raftkv/base";
import type { HashPoint } from "@raftkv/fsm";
import { encodeStateHash } from "@raftkv/protocol/peer";
import type { PackedFrame } from "@raftkv/protocol";
import type { StateHashMessage } from "@raftkv/protocol/peer";
import { EVERY_KEY, collectState, hashMetadata, hashWhole } from "@raftkv/store";
import type { KeysPart, Store } from "@raftkv/store";
import { logIndex } from "raft-ts";
import type { Configuration, GroupId, LogIndex, ServerId } from "raft-ts";
import { delay as pause, performance } from "@raftkv/base/timers";
import { ReplicaDiffersError } from "../../base/errors.js";
import type { Logger } from "../../log-lines/logger.js";
import { FIRST_KEY, valuesOf, whereOf } from "./checked-part.js";
import { Reports, dataMembers, dataVoters } from "./hash-reports.js";

/** The interval for requesting missing hashes. A member may still be hashing, or its message may have been lost. */
const ASK_AGAIN_MS = tunable(2_000, [200]);
/** A diverged replica sends its hash this many times, `LAST_HASH_EVERY_MS` apart, before it goes silent. */
const LAST_HASH_SENDS = 6;
const LAST_HASH_EVERY_MS = 500;
/** Pauses shorter than this are added up and taken later, because timers have millisecond resolution. */
const PAUSE_MS_MIN = 2;

export interface HashChecksOptions {
  readonly group: GroupId;
  readonly self: ServerId;
  /** The raftkv version. Only members with the same version compare hashes. */
  readonly version: string;
  /** Returns the current store, or null while a snapshot is replacing it. */
  readonly store: () => Pick<Store, "keys" | "hashSlowly"> | null;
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
  /** Describes the part's key range, for messages. */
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
 *
 * A check passes through `due` on the leader, and then through `begin` and `#hashAndCompare` on every replica.
 * `#reports` collects all hashes by log index, and `#compare` judges them whenever one is added. Its verdict is a
 * majority's hash, a "tie" if they differ without a majority, or "open" if more are needed.
 */
export class HashChecks {
  readonly #options: HashChecksOptions;
  readonly #reports = new Reports();
  readonly #differing = new Set<ServerId>();
  /** The latest check, or null if there has been none or it was abandoned. */
  #latestCheck: OwnCheck | null = null;
  /** Whether every earlier part of the current round was hashed with all its values, and matched on all members. */
  #isRoundClean = false;
  #intervalStartMs = performance.now();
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
    return {
      comparedIndex: this.#comparedIndex,
      compared: this.#compared,
      differing: names,
      alarm: this.#tieAlarm(members) ?? differingAlarm(names),
    };
  }

  /**
   * Returns the message of an unresolved tie, or null. The hashes of members that have since been removed or found to
   * differ do not count, so a tie can resolve without another check.
   */
  #tieAlarm(others: readonly ServerId[]): string | null {
    if (this.#tie === null) return null;
    const counts = (server: ServerId): boolean =>
      server === this.#options.self || (others.includes(server) && !this.#differing.has(server));
    const hashes = [...this.#tie.hashes].filter(([server]) => counts(server)).map(([, hash]) => hash);
    return new Set(hashes).size > 1 ? this.#tie.message : null;
  }

  /**
   * Returns the first key of the check that the leader should propose now, or null. The next part starts once all
   * members agree on the previous part. Waiting for all gives a slow member time to finish, and a diverged member time
   * to notice. If a member is down, the next part starts after the full interval instead.
   */
  due(nowMs: number): Uint8Array | null {
    const { intervalMs } = this.#options;
    const check = this.#latestCheck;
    const isHashing = check !== null && check.hash === null;
    if (intervalMs === 0 || this.#stopped || isHashing) return null;
    const continuesRound = check !== null && check.isAgreed && check.next !== null;
    if (!continuesRound && nowMs - this.#intervalStartMs < intervalMs) return null;
    if (this.#others().length === 0) return null;
    return check?.next ?? FIRST_KEY;
  }

  /** Starts hashing the state as of the check entry, which is being applied right now. */
  begin(point: HashPoint): void {
    this.#intervalStartMs = performance.now();
    if (this.#stopped) return;
    const { logger } = this.#options;
    const previous = this.#latestCheck;
    if (previous !== null && previous.hash === null) {
      logger.info(
        { index: point.index },
        `no hash at index ${point.index}: the hash at index ${previous.index} is still being computed`,
      );
      return;
    }
    const start = point.start ?? FIRST_KEY;
    const continuesRound =
      previous?.isAgreed === true && previous.next !== null && Buffer.compare(previous.next, start) === 0;
    this.#isRoundClean = start.length === 0 || (this.#isRoundClean && continuesRound);
    const check = { index: logIndex(point.index), hash: null, next: null, where: "", isAgreed: false };
    simulator?.mark("a hash check covers a later part of the keys", continuesRound);
    this.#latestCheck = check;
    this.#hashAndCompare(point, check).catch((error: unknown) => this.#hashingFailed(check, error));
  }

  received(from: ServerId, message: StateHashMessage): void {
    const { asks, hash, index, version } = message;
    // Different versions may compute different hashes for equal replicas.
    if (version !== this.#options.version) return;
    if (this.#stopped || !this.#reports.add(index, from, hash)) return;
    const ownHash = this.#reports.at(index).get(this.#options.self);
    if (ownHash === undefined) return;
    if (asks) this.#sendHash([from], index, ownHash, false);
    this.#compare(index);
  }

  tick(nowMs: number): void {
    const check = this.#latestCheck;
    if (check === null || check.hash === null || this.#stopped || nowMs - this.#askedMs < ASK_AGAIN_MS)
      return;
    const hashByServer = this.#reports.at(check.index);
    const missing = this.#others().filter((server) => !hashByServer.has(server));
    this.#askedMs = nowMs;
    simulator?.mark("a member asks again for a missing hash", missing.length > 0);
    this.#sendHash(missing, check.index, check.hash, true);
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Sends this replica's hash to the others several times, because the connections may not be up yet. */
  async repeatLastHash(): Promise<void> {
    const { hash = null, index = logIndex(0) } = this.#latestCheck ?? {};
    if (hash === null) return;
    for (let times = 0; times < LAST_HASH_SENDS; times += 1) {
      this.#sendHash(this.#others(), index, hash, false);
      await pause(LAST_HASH_EVERY_MS, { ref: false });
    }
  }

  #others(): ServerId[] {
    const { configuration, self } = this.#options;
    return dataMembers(configuration()).filter((server) => server !== self);
  }

  /**
   * Hashes this replica's part, sends the hash to the others, and compares it with those received so far. A null
   * `point.start` asks for all keys at once. In a large store, `values` selects a sample of the part's values, and the
   * others are not read. The check is abandoned if there is no store, which leaves `partResult` undefined.
   */
  async #hashAndCompare(point: HashPoint, check: OwnCheck): Promise<void> {
    const start = point.start ?? FIRST_KEY;
    // The state other than keys is hashed once per round. Capture it now, before later entries change it.
    const state = start.length === 0 ? hashedState(point) : Promise.resolve("");
    const values = valuesOf(point.index, this.#options.store()?.keys ?? 0);
    const part = point.start === null ? EVERY_KEY : { ...this.#options.partLimits, start, ...values };
    // A round that leaves values out may miss the one that raised an alarm, and must not clear it.
    if (part.values !== undefined) this.#isRoundClean = false;
    // Wait until the batch that contains the check entry has been applied.
    await Promise.resolve();
    const contents = this.#options.store()?.hashSlowly(point.revision, part, this.#pace());
    const [stateHash, partResult] = await Promise.all([state, contents]);
    if (this.#latestCheck !== check || this.#stopped) return;
    if (partResult === undefined) {
      this.#latestCheck = null;
      return;
    }
    const { hash, next } = partResult;
    check.hash = hashWhole(point, hash, stateHash);
    check.next = next;
    check.where = whereOf(start, next);
    // A check blocks garbage collection. Count the interval from the end of the check, so that collection can run.
    this.#intervalStartMs = performance.now();
    this.#reports.add(check.index, this.#options.self, check.hash);
    this.#askedMs = performance.now();
    this.#sendHash(this.#others(), check.index, check.hash, true);
    this.#compare(check.index);
  }

  /** Returns a function that pauses after each piece of hashing, so that hashing uses only `percent` of a CPU. */
  #pace(): (tookMs: number) => Promise<void> {
    const pausePerWorkMs = 100 / this.#options.percent - 1;
    let owedMs = 0;
    return async (tookMs) => {
      owedMs += tookMs * pausePerWorkMs;
      if (owedMs < PAUSE_MS_MIN) return;
      const startMs = performance.now();
      await pause(owedMs, { ref: false });
      owedMs -= performance.now() - startMs;
    };
  }

  /** If the store was closed or the revision compacted, the check is skipped. Any other error means damage. */
  #hashingFailed(check: { readonly index: LogIndex }, error: unknown): void {
    if (this.#latestCheck === check) this.#latestCheck = null;
    if (this.#stopped) return;
    const { code, message } = error as { readonly code?: unknown; readonly message: string };
    if (code === "CLOSED" || code === "COMPACTED") {
      this.#options.logger.info({ index: check.index }, `no hash at index ${check.index}: ${message}`);
      return;
    }
    this.#options.onFailed(error);
  }

  /** With `asks`, each peer is asked to reply with its own hash. */
  #sendHash(peers: readonly ServerId[], index: LogIndex, hash: string, asks: boolean): void {
    const { group, send, version } = this.#options;
    const bytes = encodeStateHash({ group, index, hash, asks, version });
    for (const peer of peers) send(peer, bytes);
  }

  #compare(index: LogIndex): void {
    const { configuration, nameOf, onDiffers, self } = this.#options;
    const hashByServer = this.#reports.at(index);
    const ownHash = hashByServer.get(self);
    if (ownHash === undefined) return;
    const verdict = this.#reports.verdict(index, dataVoters(configuration()));
    const latest = index === this.#latestCheck?.index ? this.#latestCheck : null;
    if (verdict.kind === "open") return;
    if (verdict.kind === "tie") {
      // A tie is reported only for the latest check. A majority verdict is acted on for an older check too.
      if (latest !== null) this.#reportTie(latest, hashByServer);
      return;
    }
    const where = latest?.where ?? "";
    const majorityHash = verdict.hash;
    if (ownHash !== majorityHash) {
      const agreed = [...hashByServer]
        .filter(([, hash]) => hash === majorityHash)
        .map(([server]) => nameOf(server))
        .sort();
      onDiffers(new ReplicaDiffersError({ index, expected: majorityHash, found: ownHash, agreed, where }));
      return;
    }
    if (index > this.#comparedIndex) {
      this.#comparedIndex = index;
      this.#compared += 1;
    }
    this.#compareOthers(index, where, majorityHash);
    if (latest !== null) this.#conclude(latest, majorityHash);
  }

  #reportTie({ index, where }: OwnCheck, hashByServer: ReadonlyMap<ServerId, string>): void {
    const { logger, nameOf } = this.#options;
    const hashes = [...hashByServer]
      .map(([server, hash]) => `${nameOf(server)} ${hash.slice(0, 16)}`)
      .sort()
      .join(", ");
    const message = `replicas differ at index ${index}${where}, and no majority says yet which is right: ${hashes}`;
    if (message !== this.#tie?.message) logger.error({ index }, message);
    this.#tie = { message, hashes: new Map(hashByServer) };
  }

  #compareOthers(index: LogIndex, where: string, majorityHash: string): void {
    const { logger, nameOf } = this.#options;
    const members = this.#others();
    for (const server of this.#differing) if (!members.includes(server)) this.#differing.delete(server);
    for (const [server, hash] of this.#reports.at(index)) {
      if (hash === majorityHash || !members.includes(server) || this.#differing.has(server)) continue;
      this.#differing.add(server);
      logger.error(
        { index, peer: nameOf(server), expected: majorityHash, found: hash },
        `${nameOf(server)} differs from the majority at index ${index}${where}: it must be replaced`,
      );
    }
  }

  /**
   * Records whether all members agree on this part. The alarm is cleared only if they agreed on every part of a round.
   */
  #conclude(latest: OwnCheck, majorityHash: string): void {
    const hashByServer = this.#reports.at(latest.index);
    latest.isAgreed = this.#others().every((server) => hashByServer.get(server) === majorityHash);
    if (!latest.isAgreed || latest.next !== null || !this.#isRoundClean) return;
    this.#differing.clear();
    this.#tie = null;
  }
}

function differingAlarm(names: readonly string[]): string | null {
  if (names.length === 0) return null;
  return `${names.join(", ")} ${names.length === 1 ? "differs" : "differ"} from the majority`;
}

function hashedState({ floor, state }: HashPoint): Promise<string> {
  return collectState(state()).then((pieces) => hashMetadata(pieces, floor));
}
