// Members send small messages as the payloads of WebSocket pings. Only its length tells the kind of one, and every
// release ignores the lengths that it does not know.
import { decodeFloorPing } from "@raftkv/protocol";
import type { LogFloor } from "@raftkv/protocol";
import { ROOM } from "../base/room.js";
import type { Room, RoomReport } from "../base/room.js";
import type { Standing } from "../base/standing.js";

export const RUN_ID_DIGITS = 24;
const BYTES = { shortStanding: 2, standing: 13, watermark: 16, room: 17, echoRequest: 24, echo: 48 };
const FIT = 1;
const STOPPING = 2;
const HUNG_LATELY = 4;

export type Ping =
  | { readonly kind: "shortStanding" | "standing"; readonly standing: Standing }
  | { readonly kind: "watermark"; readonly watermark: LogFloor }
  | { readonly kind: "room"; readonly report: RoomReport }
  // A member echoes a refused run's id behind its own. It does so in a ping, because a proxy may answer with a pong.
  | { readonly kind: "echoRequest" | "echo"; readonly runId: string };

/** Returns the message in a ping from this server, or null if it has none that this version knows. */
export function decodePing(serverId: string, bytes: Buffer): Ping | null {
  switch (bytes.length) {
    case BYTES.shortStanding:
      return { kind: "shortStanding", standing: decodeShortStanding(bytes) };
    case BYTES.standing: {
      const [reachedVoters, syncMs] = [bytes.readUInt8(2), bytes.readUInt16BE(3)];
      const rest = { reachedVoters, syncMs, shipsFromIndex: bytes.readDoubleBE(5) };
      return { kind: "standing", standing: { ...decodeShortStanding(bytes), ...rest } };
    }
    case BYTES.watermark: {
      const watermark = decodeFloorPing(serverId, bytes);
      return watermark && { kind: "watermark", watermark };
    }
    case BYTES.room: {
      const room = Math.min(bytes.readUInt8(0), ROOM.writes) as Room;
      const report = { room, headroomBytes: bytes.readDoubleBE(1), storeBytes: bytes.readDoubleBE(9) };
      return { kind: "room", report };
    }
    case BYTES.echoRequest:
      return { kind: "echoRequest", runId: bytes.toString("latin1") };
    case BYTES.echo:
      return { kind: "echo", runId: bytes.toString("latin1", RUN_ID_DIGITS) };
    default:
      return null;
  }
}

function decodeShortStanding(bytes: Buffer): Standing {
  const flags = bytes.readUInt8(1);
  return {
    priority: bytes.readUInt8(0),
    isFit: (flags & FIT) !== 0,
    isStopping: (flags & STOPPING) !== 0,
    hasHungLately: (flags & HUNG_LATELY) !== 0,
  };
}

/** Returns the whole report, and its first two bytes for members before 0.7.0. */
export function encodeStandingPings(standing: Standing): Buffer[] {
  const { isFit, isStopping, priority, reachedVoters = 0, shipsFromIndex = NaN, syncMs = 0 } = standing;
  const bytes = Buffer.alloc(BYTES.standing);
  const flags = (isFit ? FIT : 0) | (isStopping ? STOPPING : 0) | (standing.hasHungLately ? HUNG_LATELY : 0);
  bytes.set([priority, flags, reachedVoters]);
  bytes.writeUInt16BE(Math.min(Math.round(syncMs), 0xffff), 3);
  bytes.writeDoubleBE(shipsFromIndex, 5);
  // The long one goes first, so that nobody takes the member for an older one in between.
  return [bytes, bytes.subarray(0, BYTES.shortStanding)];
}

export function encodeRoomPing({ headroomBytes, room, storeBytes }: RoomReport): Buffer {
  const bytes = Buffer.alloc(BYTES.room, room);
  bytes.writeDoubleBE(headroomBytes, 1);
  bytes.writeDoubleBE(storeBytes, 9);
  return bytes;
}
