import { encodeFrame } from "raft-ts";
import type { Frame, GroupId } from "raft-ts";
import type { SimEntry } from "./entry.js";
import { SimulationFailure } from "./failure.js";

/** A body starts with the entry's serial number and its chain hash. */
const BODY_BYTES_MIN = 8;
const HEADER_BYTES = 32;

/**
 * Converts simulated entries to frames and back. Each entry is encoded once, so all servers write the same bytes (W2),
 * and a frame that is read back must match those bytes exactly.
 */
export class EntryFrames {
  readonly #group: GroupId;
  readonly #entries: SimEntry[] = [];
  readonly #frames = new Map<SimEntry, Frame>();

  constructor(group: GroupId) {
    this.#group = group;
  }

  frameOf(entry: SimEntry): Frame {
    const known = this.#frames.get(entry);
    if (known !== undefined) return known;
    const body = Buffer.alloc(
      Math.max(BODY_BYTES_MIN, entry.bytes - HEADER_BYTES),
      `entry ${entry.index} of term ${entry.term} `,
    );
    body.writeUInt32LE(this.#entries.length, 0);
    body.writeUInt32LE(entry.chain, 4);
    const { index, kind, term } = entry;
    const frame = encodeFrame({ group: this.#group, term, index, kind }, body);
    this.#entries.push(entry);
    this.#frames.set(entry, frame);
    return frame;
  }

  /** @throws {SimulationFailure} if the frame is not identical to one that this run wrote. */
  entryOf(frame: Frame): SimEntry {
    const number = frame.bytes.length < HEADER_BYTES + 4 ? -1 : frame.bytes.readUInt32LE(HEADER_BYTES);
    const entry = this.#entries[number];
    if (entry === undefined || !this.frameOf(entry).bytes.equals(frame.bytes)) {
      throw new SimulationFailure(
        "an entry is read as it was written (W2)",
        `what stands at ${frame.index} was never written`,
      );
    }
    return entry;
  }
}
