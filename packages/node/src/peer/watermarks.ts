import type { LogFloor, PeerIdentity } from "@raftkv/protocol";
import type { RaftStatus } from "raft-ts";
import { readWatermarks, saveWatermarks } from "../data-dir/watermarks-file.js";

/** Watermarks that have risen are written down so often, and when a member goes away or this node stops. */
const SAVE_MS = 30_000;

export type CoreStatus = Pick<
  RaftStatus,
  "currentTerm" | "lastIndex" | "durableTerm" | "durableIndex" | "commitIndex"
> & {
  readonly base: { readonly index: number };
  readonly progress: readonly { readonly id: string; readonly matchIndex: number }[];
};

export interface WatermarksOptions {
  readonly dataDir: string;
  readonly serverId: string;
  readonly isMember: (serverId: string) => boolean;
  /** Null until the group is open. */
  readonly status: () => CoreStatus | null;
  /** What the log held when it was opened. */
  readonly recovered: { readonly currentTerm: number; readonly lastIndex: number };
  readonly onNotSaved: (error: Error) => void;
}

/**
 * Notices a data directory that was put back (R27). A server's floor is a term that it has synced, and an index up to which its log is both
 * synced and committed. No crash, truncation or snapshot takes an honest server below either. The last entry would not do: a later leader may
 * replace an uncommitted suffix with a shorter one, even of an older term.
 *
 * Members tell each other their floors, and tell them back in every handshake. Each server holds what it is told against what it has now,
 * so no delay of a message can accuse it.
 */
export class Watermarks {
  readonly #options: WatermarksOptions;
  readonly #others: Map<string, LogFloor>;
  #own: LogFloor;
  #isChanged = false;
  #savedAtMs: number | null = null;
  #saving = Promise.resolve();

  constructor(options: WatermarksOptions) {
    this.#options = options;
    this.#others = new Map(readWatermarks(options.dataDir).map((floor) => [floor.serverId, floor]));
    this.#own = { serverId: options.serverId, term: 0, index: 0 };
  }

  /** This server's floor. It is the same object until it rises. */
  own(): LogFloor {
    const status = this.#options.status();
    if (status === null) return this.#own;
    const { base, commitIndex, durableIndex, durableTerm } = status;
    // Until a snapshot's base is synced, `durableIndex` still counts the entries that it replaces, and those may not be the committed ones.
    const index = durableIndex > base.index ? Math.min(durableIndex, commitIndex) : 0;
    this.#own = raised(this.#own, durableTerm, index);
    return this.#own;
  }

  /** What a handshake tells. */
  all(): LogFloor[] {
    return [this.own(), ...this.#ofMembers()];
  }

  /** A server has said this of itself. */
  heard({ index, serverId, term }: LogFloor): void {
    const before = this.#others.get(serverId) ?? { serverId, term: 0, index: 0 };
    const floor = raised(before, term, index);
    if (floor === before) return;
    this.#others.set(serverId, floor);
    this.#isChanged = true;
  }

  /** Takes what a member says in a handshake. Returns the evidence if this server has less than the member remembers; otherwise null. */
  meet({
    floors = [],
    name,
    serverId: peer,
  }: Pick<PeerIdentity, "floors" | "name" | "serverId">): string | null {
    const { recovered, serverId: own, status } = this.#options;
    const its = floors.find(({ serverId }) => serverId === peer);
    if (its !== undefined) this.heard(its);
    const { index = 0, term = 0 } = floors.find(({ serverId }) => serverId === own) ?? {};
    const { currentTerm, lastIndex } = status() ?? recovered;
    if (currentTerm < term) return `it is in term ${currentTerm}, and ${name} remembers it in term ${term}`;
    if (lastIndex < index)
      return `its log ends at index ${lastIndex}, and ${name} remembers that it had ${index}`;
    return null;
  }

  tick(nowMs: number): void {
    this.#savedAtMs ??= nowMs;
    if (nowMs - this.#savedAtMs < SAVE_MS) return;
    this.#savedAtMs = nowMs;
    void this.save();
  }

  /** Never rejects. A leader adds what the others have acknowledged, which is newer than what they have told. */
  save(): Promise<void> {
    const { dataDir, onNotSaved, serverId: own, status } = this.#options;
    const { commitIndex = 0, progress = [] } = status() ?? {};
    for (const { id, matchIndex } of progress)
      if (id !== own) this.heard({ serverId: id, term: 0, index: Math.min(matchIndex, commitIndex) });
    if (this.#isChanged)
      this.#saving = this.#saving.then(() => saveWatermarks(dataDir, this.#ofMembers())).catch(onNotSaved);
    this.#isChanged = false;
    return this.#saving;
  }

  #ofMembers(): LogFloor[] {
    return [...this.#others.values()].filter(({ serverId }) => this.#options.isMember(serverId));
  }
}

function raised(floor: LogFloor, term: number, index: number): LogFloor {
  if (term <= floor.term && index <= floor.index) return floor;
  return { serverId: floor.serverId, term: Math.max(term, floor.term), index: Math.max(index, floor.index) };
}
