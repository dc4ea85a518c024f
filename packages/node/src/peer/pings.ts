// Members send small messages as the payloads of WebSocket pings. Only its length tells the kind of one, and every
// release ignores the lengths that it does not know.
import { decodeFloorPing } from "@raftkv/protocol/peer";
import { SPACE } from "../base/space-level.js";
import type { SpaceLevel, SpaceReport } from "../base/space-level.js";
import type { FitnessReport } from "../base/fitness-report.js";
import type { Watermark } from "./watermarks.js";

export { encodeFloorPing as encodeWatermarkPing } from "@raftkv/protocol/peer";

export const RUN_ID_DIGITS = 24;
const BYTES = { fitness: 13, watermark: 16, space: 17, echoRequest: 24, echo: 48 };
const FIT = 1;
const STOPPING = 2;
const HUNG_LATELY = 4;

export type Ping =
  | { readonly kind: "fitness"; readonly fitness: FitnessReport }
  | { readonly kind: "watermark"; readonly watermark: Watermark }
  | { readonly kind: "space"; readonly report: SpaceReport }
  // A member echoes a refused incarnation's id behind its own. It does so in a ping, because a proxy may answer with a pong.
  | { readonly kind: "echoRequest" | "echo"; readonly runId: string };

/** Returns the message in a ping from this server, or null if it has none that this version knows. */
export function decodePing(serverId: string, bytes: Buffer): Ping | null {
  switch (bytes.length) {
    case BYTES.fitness:
      return { kind: "fitness", fitness: decodeFitness(bytes) };
    case BYTES.watermark: {
      const watermark = decodeFloorPing(serverId, bytes);
      return watermark && { kind: "watermark", watermark };
    }
    case BYTES.space: {
      const level = Math.min(bytes.readUInt8(0), SPACE.writes) as SpaceLevel;
      const report = { level, headroomBytes: bytes.readDoubleBE(1), storeBytes: bytes.readDoubleBE(9) };
      return { kind: "space", report };
    }
    case BYTES.echoRequest:
      return { kind: "echoRequest", runId: bytes.toString("latin1") };
    case BYTES.echo:
      return { kind: "echo", runId: bytes.toString("latin1", RUN_ID_DIGITS) };
    default:
      return null;
  }
}

function decodeFitness(bytes: Buffer): FitnessReport {
  const flags = bytes.readUInt8(1);
  return {
    priority: bytes.readUInt8(0),
    isFit: (flags & FIT) !== 0,
    isStopping: (flags & STOPPING) !== 0,
    hasHungLately: (flags & HUNG_LATELY) !== 0,
    reachedVoters: bytes.readUInt8(2),
    syncMs: bytes.readUInt16BE(3),
    shipsFromIndex: bytes.readDoubleBE(5),
  };
}

export function encodeFitnessPing(fitness: FitnessReport): Buffer {
  const { isFit, isStopping, priority, reachedVoters = 0, shipsFromIndex = NaN, syncMs = 0 } = fitness;
  const bytes = Buffer.alloc(BYTES.fitness);
  const flags = (isFit ? FIT : 0) | (isStopping ? STOPPING : 0) | (fitness.hasHungLately ? HUNG_LATELY : 0);
  bytes.set([priority, flags, reachedVoters]);
  bytes.writeUInt16BE(Math.min(Math.round(syncMs), 0xffff), 3);
  bytes.writeDoubleBE(shipsFromIndex, 5);
  return bytes;
}

export function encodeSpacePing({ headroomBytes, level, storeBytes }: SpaceReport): Buffer {
  const bytes = Buffer.alloc(BYTES.space, level);
  bytes.writeDoubleBE(headroomBytes, 1);
  bytes.writeDoubleBE(storeBytes, 9);
  return bytes;
}
