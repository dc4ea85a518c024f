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
import { FIRST_KEY, whereOf } from "./checked-part.js";
import { Reports, dataMembers, dataVoters } from "./hash-reports.js";

/** How often members whose hash is not known yet are asked for it: they may still be reading, or the message was lost. */
const ASK_AGAIN_MS = 2_000;
/** What one that differs says of itself, so often and so far apart, before it falls silent. */
const FAREWELLS = 6;
const FAREWELL_MS = 500;
/** Pauses are gathered to this much: timers know milliseconds. */
const PAUSE_MS_MIN = 2;

export interface HashChecksOptions {
  readonly group: GroupId;
  readonly self: ServerId;
  /** Of this program: only members of the same one compare what they hold. */
  readonly version: string;
  /** The one that is live; null while a snapshot takes its place. */
  readonly store: () => Store | null;
  readonly configuration: () => Configuration;
  readonly nameOf: (server: ServerId) => string;
  /** How long after one round of checks the leader begins the next; 0: never. */
  readonly intervalMs: number;
  /** How much is compared at one time; the same at all members. */
  readonly partLimits: Omit<KeysPart, "start">;
  /** The share of one core that reading may take. */
  readonly percent: number;
  readonly send: (peer: ServerId, frame: PackedFrame) => void;
  readonly logger: Logger;
  /** This replica is wrong: it must not serve, and not vote, any more. */
  readonly onDiffers: (error: ReplicaDiffersError) => void;
  /** What is on the disk cannot be read. */
  readonly onFailed: (error: unknown) => void;
}

/** What status and metrics tell. */
export interface HashChecksState {
  /** The last index at which this replica was found equal to a majority; 0 for none. */
  readonly comparedIndex: number;
  /** How often that was. */
  readonly compared: number;
  /** Members that differ, or of which nobody can say who does; by name. */
  readonly differing: readonly string[];
  readonly alarm: string | null;
}

/** What this replica reads for a check, or has read. */
interface OwnCheck {
  readonly index: LogIndex;
  /** Null while it reads. */
  hash: string | null;
  /** Where the next part of the keys begins; null: nowhere, or it is not known yet. */
  next: Uint8Array | null;
  /** See `whereOf`. */
  where: string;
  /** All members have told the same. */
  isAgreed: boolean;
}

/**
 * Compares the replicas in the background (promise 4). The leader puts an entry into the log; each replica hashes, slowly, what it holds as of
 * that entry, and tells the others. What a majority of the voters with data has is right. Who differs from it stops for good.
 *
 * An entry is about a part of the keys, which begins where the part before ended: so what must not be collected for it is little, however much there is.
 * A round of them covers all. Older members know entries about everything alone.
 */
export class HashChecks {
  readonly #options: HashChecksOptions;
  readonly #reports = new Reports();
  /** Members that were found wrong. */
  readonly #differing = new Set<ServerId>();
  /** The last check; null: there was none, or it came to nothing. */
  #own: OwnCheck | null = null;
  /** All members were equal in every part of this round before the last check. */
  #isWhole = false;
  #lastMs = performance.now();
  #askedMs = 0;
  #comparedIndex = logIndex(0);
  #compared = 0;
  /** Replicas that differ, where no majority says which is right. */
  #tie: { readonly told: string; readonly hashes: ReadonlyMap<ServerId, string> } | null = null;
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
    // Where one of them was removed, or is known to be the wrong one by now, no other comparison may tell.
    const left = [...(this.#tie?.hashes ?? [])].filter(
      ([server]) =>
        server === this.#options.self || (members.includes(server) && !this.#differing.has(server)),
    );
    const isOpen = new Set(left.map(([, hash]) => hash)).size > 1;
    return {
      comparedIndex: this.#comparedIndex,
      compared: this.#compared,
      differing: names,
      alarm: isOpen ? (this.#tie?.told ?? null) : differ,
    };
  }

  /**
   * Where the keys begin that a leader is to have compared now; null: nowhere. A round goes on as soon as all have told the same of a part: a slow
   * reading is not overtaken, and who differs has time to hear of it. Who is away holds each part up for the interval.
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

  /** The entry of a check is being applied: of this moment on, and no other, is what is hashed. */
  begin(point: HashPoint): void {
    this.#lastMs = performance.now();
    if (this.#stopped) return;
    const { logger } = this.#options;
    if (this.#own?.hash === null) {
      logger.info(
        { index: point.index },
        `no hash at index ${point.index}: that of index ${this.#own.index} is still being made`,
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
    // While members are upgraded, equal replicas may have different hashes.
    if (version !== this.#options.version) return;
    if (this.#stopped || !this.#reports.add(index, from, hash)) return;
    const own = this.#reports.at(index).get(this.#options.self);
    if (own === undefined) return;
    if (asks) this.#tell([from], index, own, false);
    this.#judge(index);
  }

  tick(nowMs: number): void {
    const own = this.#own;
    if (own === null || own.hash === null || this.#stopped || nowMs - this.#askedMs < ASK_AGAIN_MS) return;
    const known = this.#reports.at(own.index);
    const missing = this.#others().filter((server) => !known.has(server));
    this.#askedMs = nowMs;
    this.#tell(missing, own.index, own.hash, true);
  }

  stop(): void {
    this.#stopped = true;
  }

  /** Tells the others what this replica holds, several times: it may be that no connection is up yet. */
  async farewell(): Promise<void> {
    const { hash = null, index = logIndex(0) } = this.#own ?? {};
    if (hash === null) return;
    for (let times = 0; times < FAREWELLS; times += 1) {
      this.#tell(this.#others(), index, hash, false);
      await pause(FAREWELL_MS, { ref: false });
    }
  }

  #others(): ServerId[] {
    const { configuration, self } = this.#options;
    return dataMembers(configuration()).filter((server) => server !== self);
  }

  async #read(point: HashPoint, own: OwnCheck): Promise<void> {
    const start = point.start ?? FIRST_KEY;
    // Once in a round. Taken at once, slice by slice: what is applied meanwhile is not in it.
    const state = start.length === 0 ? hashedState(point) : Promise.resolve("");
    const part = point.start === null ? EVERY_KEY : { ...this.#options.partLimits, start };
    // Not in the middle of the batch that the entry is in.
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
    // The next one comes so long behind the end of this: meanwhile no history is collected that it could have to read.
    this.#lastMs = performance.now();
    this.#reports.add(own.index, this.#options.self, own.hash);
    this.#askedMs = performance.now();
    this.#tell(this.#others(), own.index, own.hash, true);
    this.#judge(own.index);
  }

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

  /** The store was closed or exchanged, or had no such revision any more: the next check will do. All else is damage. */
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

  #tell(peers: readonly ServerId[], index: LogIndex, hash: string, asks: boolean): void {
    const { group, send, version } = this.#options;
    const bytes = encodeStateHash({ group, index, hash, asks, version });
    for (const peer of peers) send(peer, bytes);
  }

  #judge(index: LogIndex): void {
    const { configuration, logger, nameOf, onDiffers, self } = this.#options;
    const known = this.#reports.at(index);
    const found = known.get(self);
    if (found === undefined) return;
    const verdict = this.#reports.verdict(index, dataVoters(configuration()));
    const latest = index === this.#own?.index ? this.#own : null;
    // What is late of an older check says who is wrong, but of those that cannot tell the newer one knows more.
    if (verdict.kind === "open" || (verdict.kind === "tie" && latest === null)) return;
    const where = latest?.where ?? "";
    if (verdict.kind === "tie") {
      const told = [...known]
        .map(([server, hash]) => `${nameOf(server)} ${hash.slice(0, 16)}`)
        .sort()
        .join(", ");
      const tie = `replicas differ at index ${index}${where}, and no majority says yet which is right: ${told}`;
      if (tie !== this.#tie?.told) logger.error({ index }, tie);
      this.#tie = { told: tie, hashes: new Map(known) };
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

  /** That some keys are equal says nothing of others: only a whole round ends the alarm. */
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
