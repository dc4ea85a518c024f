import { crc32 } from "raft-ts/internal/crc";
import { nextTurn } from "@raftkv/base/timers";

/** Processing this many bytes blocks the event loop for half a millisecond (C5). */
const BYTES_PER_TURN = 1024 * 1024;

/** Calls `act` for consecutive parts of [0, length), yielding to the event loop between them. */
export async function inTurns(
  length: number,
  act: (from: number, to: number) => void,
  perTurn = BYTES_PER_TURN,
): Promise<void> {
  for (let from = 0; from < length; from += perTurn) {
    if (from > 0) await nextTurn();
    act(from, Math.min(from + perTurn, length));
  }
}

export async function crcInTurns(bytes: Buffer): Promise<number> {
  let crc = 0;
  await inTurns(bytes.length, (from, to) => void (crc = crc32(bytes.subarray(from, to), crc)));
  return crc;
}
