/**
 * The levels of free disk space. Each names the kind of writes that still fit, and includes the lower levels (W12). The
 * numbers are sent to other members.
 */
export const ROOM = {
  none: 0,
  /** The last reserve, which is for compactions, sessions and renewals. */
  upkeep: 1,
  /** A deletion is stored as history, so it takes space until it is compacted. */
  deletes: 2,
  writes: 3,
} as const;
export type Room = (typeof ROOM)[keyof typeof ROOM];

/** A member sends this report on its disk to the others. */
export interface RoomReport {
  readonly room: Room;
  /** The free bytes beyond those that writes need. It is negative on a full disk. */
  readonly headroomBytes: number;
  /** The size of the store. It is measured only while some member may lack room, and is NaN otherwise. */
  readonly storeBytes: number;
}

/**
 * A report travels in a ping between members: the level (1 byte), then `headroomBytes` and `storeBytes` as doubles. The
 * length tells it from the 16-byte ping that carries a log position (R27). Earlier releases ignore other lengths.
 */
const PING_BYTES = 17;

export function encodeRoomPing({ headroomBytes, room, storeBytes }: RoomReport): Buffer {
  const bytes = Buffer.alloc(PING_BYTES, room);
  bytes.writeDoubleBE(headroomBytes, 1);
  bytes.writeDoubleBE(storeBytes, 9);
  return bytes;
}

/** Returns null if the ping carries no report. */
export function decodeRoomPing(bytes: Buffer): RoomReport | null {
  if (bytes.length !== PING_BYTES) return null;
  const room = Math.min(bytes.readUInt8(0), ROOM.writes) as Room;
  return { room, headroomBytes: bytes.readDoubleBE(1), storeBytes: bytes.readDoubleBE(9) };
}
