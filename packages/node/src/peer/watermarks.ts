import { tunable } from "@raftkv/base";
import type { LogFloor, PeerIdentity } from "@raftkv/protocol/peer";
import type { RaftStatus } from "raft-ts";
import { readWatermarks, saveWatermarks } from "../data-dir/records/watermarks-file.js";

/** The interval for saving raised watermarks. They are also saved when a member disconnects or this node stops. */
const SAVE_MS = tunable(30_000, [1_000]);

/** The protocol and the file `floors.json` call a watermark a floor, and keep that name for earlier releases. */
export type Watermark = LogFloor;

export type CoreStatus = Pick<
  RaftStatus,
  "currentTerm" | "lastTerm" | "lastIndex" | "durableTerm" | "durableIndex" | "commitIndex"
> & {
  readonly base: { readonly index: number };
  readonly progress: readonly { readonly id: string; readonly matchIndex: number }[];
};

export interface WatermarksOptions {
  readonly dataDir: string;
  readonly serverId: string;
  readonly isMember: (serverId: string) => boolean;
  /** Returns null until the group is open. */
  readonly status: () => CoreStatus | null;
  /** The state of the log when it was opened. */
  readonly recovered: { readonly currentTerm: number; readonly lastIndex: number };
  readonly onNotSaved: (error: Error) => void;
}

/**
 * Detects a stale disk, which holds an older copy of the data directory (R27). A server's watermark has two parts: its last
 * synced term, and the index up to which its log is both synced and committed. No crash, truncation or snapshot can
 * lower either part. (The last log index can fall, when a later leader replaces an uncommitted suffix.)
 *
 * Members send each other their watermarks, and echo them back in every handshake. If a server's term or last index is
 * below its echoed watermark, it has lost data. An outdated echo is too low, so it cannot cause a false alarm.
 */
export class Watermarks {
  readonly #options: WatermarksOptions;
  readonly #peerWatermarks: Map<string, Watermark>;
  #own: Watermark;
  #hasUnsavedChanges = false;
  #savedAtMs: number | null = null;
  #saving = Promise.resolve();

  constructor(options: WatermarksOptions) {
    this.#options = options;
    this.#peerWatermarks = new Map(
      readWatermarks(options.dataDir).map((watermark) => [watermark.serverId, watermark]),
    );
    this.#own = { serverId: options.serverId, term: 0, index: 0 };
  }

  /** Returns this server's watermark. The same object is returned until the watermark rises. */
  own(): Watermark {
    const status = this.#options.status();
    if (status === null) return this.#own;
    const { base, commitIndex, durableIndex, durableTerm } = status;
    // Just after a snapshot is received, `durableIndex` still describes the old log, whose entries may never have been
    // committed. Until `durableIndex` has passed the snapshot's base, use 0, which leaves the watermark's index
    // unchanged.
    const index = durableIndex > base.index ? Math.min(durableIndex, commitIndex) : 0;
    this.#own = raised(this.#own, durableTerm, index);
    return this.#own;
  }

  all(): Watermark[] {
    return [this.own(), ...this.#ofMembers()];
  }

  indexOf(member: string): number {
    return this.#peerWatermarks.get(member)?.index ?? 0;
  }

  /** Records the watermark that a server reported for itself. */
  heard({ index, serverId, term }: Watermark): void {
    const before = this.#peerWatermarks.get(serverId) ?? { serverId, term: 0, index: 0 };
    const watermark = raised(before, term, index);
    if (watermark === before) return;
    this.#peerWatermarks.set(serverId, watermark);
    this.#hasUnsavedChanges = true;
  }

  /** Handles the watermarks in a handshake. Returns the evidence if this server has lost state, otherwise null. */
  meet(peer: Pick<PeerIdentity, "floors" | "name" | "serverId">): string | null {
    const peerWatermark = peer.floors?.find(({ serverId }) => serverId === peer.serverId);
    if (peerWatermark !== undefined) this.heard(peerWatermark);
    return this.evidenceOf(peer);
  }

  evidenceOf({ floors = [], name }: Pick<PeerIdentity, "floors" | "name">): string | null {
    const { recovered, serverId: own, status } = this.#options;
    const { index = 0, term = 0 } = floors.find(({ serverId }) => serverId === own) ?? {};
    const { currentTerm, lastIndex } = status() ?? recovered;
    if (currentTerm < term) return `it is in term ${currentTerm}, and ${name} remembers it in term ${term}`;
    if (lastIndex < index)
      return `its log ends at index ${lastIndex}, and ${name} remembers it at index ${index}`;
    return null;
  }

  tick(nowMs: number): void {
    this.#savedAtMs ??= nowMs;
    if (nowMs - this.#savedAtMs < SAVE_MS) return;
    this.#savedAtMs = nowMs;
    void this.save();
  }

  /**
   * Saves the other members' watermarks to disk. A leader first updates them from its followers' acknowledgements. The
   * returned promise never rejects.
   */
  save(): Promise<void> {
    const { dataDir, onNotSaved, serverId: own, status } = this.#options;
    const { commitIndex = 0, progress = [] } = status() ?? {};
    for (const { id, matchIndex } of progress)
      if (id !== own) this.heard({ serverId: id, term: 0, index: Math.min(matchIndex, commitIndex) });
    if (this.#hasUnsavedChanges)
      this.#saving = this.#saving.then(() => saveWatermarks(dataDir, this.#ofMembers())).catch(onNotSaved);
    this.#hasUnsavedChanges = false;
    return this.#saving;
  }

  #ofMembers(): Watermark[] {
    return [...this.#peerWatermarks.values()].filter(({ serverId }) => this.#options.isMember(serverId));
  }
}

function raised(watermark: Watermark, term: number, index: number): Watermark {
  if (term <= watermark.term && index <= watermark.index) return watermark;
  return {
    serverId: watermark.serverId,
    term: Math.max(term, watermark.term),
    index: Math.max(index, watermark.index),
  };
}
