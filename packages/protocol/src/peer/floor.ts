import { count, list, text, tuple } from "../wire/values.js";

/** Two unsigned 64-bit integers, big-endian. */
const PING_BYTES = 16;

/** A watermark: a term and log index that a server has synced. If the server later has less, it has lost data (R27). */
export interface LogFloor {
  readonly serverId: string;
  readonly term: number;
  readonly index: number;
}

export function floorsToWire(floors: readonly LogFloor[]): readonly unknown[] {
  return floors.map(({ index, serverId, term }) => [serverId, term, index]);
}

/** @throws {ProtocolError} if the value is malformed (C6). */
export function floorsFromWire(value: unknown): LogFloor[] {
  return list(value, "the floors").map((floor) => {
    const [serverId, term, index] = tuple(floor, 3, "a floor");
    return {
      serverId: text(serverId, "a floor's server id"),
      term: count(term, "a floor's term"),
      index: count(index, "a floor's index"),
    };
  });
}

/** Encodes a watermark as the payload of a WebSocket ping. */
export function encodeFloorPing({ index, term }: LogFloor): Buffer {
  const bytes = Buffer.alloc(PING_BYTES);
  bytes.writeBigUInt64BE(BigInt(term), 0);
  bytes.writeBigUInt64BE(BigInt(index), 8);
  return bytes;
}

/** Returns null if the ping carries no watermark. */
export function decodeFloorPing(serverId: string, bytes: Buffer): LogFloor | null {
  if (bytes.length !== PING_BYTES) return null;
  const term = Number(bytes.readBigUInt64BE(0));
  const index = Number(bytes.readBigUInt64BE(8));
  return Number.isSafeInteger(term) && Number.isSafeInteger(index) ? { serverId, term, index } : null;
}
