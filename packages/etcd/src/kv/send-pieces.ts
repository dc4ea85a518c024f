import { clearInterval, nextTurn, setInterval } from "@raftkv/base/timers";
import type { Caller } from "../api/caller.js";
import { ownError } from "../wire/errors.js";
import type { Call } from "../calls/call.js";
import { STATUS } from "../wire/status.js";

/** A response up to this size is passed to the transport all at once. */
const AT_ONCE_BYTES = 4 * 1024 * 1024;
/** Converting to JSON is slow, so only about this many bytes are converted per event-loop turn. */
const JSON_TURN_BYTES = 128 * 1024;
/** The call fails after this many consecutive checks find that the client has read nothing. */
const IDLE_CHECKS_MAX = 4;

/** A part of a response. A part that is not in memory is read or encoded when its turn comes. */
export type Piece = Uint8Array | { readonly length: number; readonly read: ReadPiece };
/** Returns a piece in parts, which may be views of the store's memory and must not be changed. */
export type ReadPiece = () => Promise<Uint8Array[]>;

export const isInMemory = (piece: Piece): piece is Uint8Array => !("read" in piece);

/**
 * Sends one response and ends the call. A large response is sent only as fast as the client reads it, because the node
 * drops a connection with too much unsent data (C7). This function may empty `pieces`.
 */
export async function sendPieces(caller: Caller, call: Call<unknown>, pieces: Piece[]): Promise<void> {
  const bytes = pieces.reduce((sum, piece) => sum + piece.length, 0);
  if (bytes <= (call.isGateway ? JSON_TURN_BYTES : AT_ONCE_BYTES) && pieces.every(isInMemory)) {
    call.replyInPieces(pieces);
    return;
  }
  const send = call.beginInPieces(bytes);
  let turnBytes = 0;
  for (let piece = pieces.shift(); piece !== undefined; piece = pieces.shift()) {
    const parts = isInMemory(piece) ? [piece] : await piece.read();
    let canWrite = true;
    // The gateway converts only whole entries.
    for (const part of call.isGateway ? [Buffer.concat(parts)] : parts) canWrite = send(part);
    if (!canWrite) await drained(caller, call);
    turnBytes += piece.length;
    if (!call.isGateway || turnBytes < JSON_TURN_BYTES) continue;
    // Yield to the event loop explicitly. Waiting for a drain is not enough, since a fast socket drains at once.
    await nextTurn();
    turnBytes = 0;
  }
  call.end();
}

/**
 * Waits for a drain, and fails if the client stops reading. The timeout counts checks rather than elapsed time, so that
 * a stall of this node is not blamed on the client.
 */
export async function drained(caller: Caller, call: Call<unknown>): Promise<void> {
  const { clientSilenceMs } = caller.member.node.options;
  let timer: ReturnType<typeof setInterval> | undefined;
  try {
    await caller.wait<void>((resolve, fail) => {
      let unsentBytes = call.unsentBytes;
      let idleChecks = 0;
      call.onDrain = resolve;
      timer = setInterval(() => {
        idleChecks = call.unsentBytes < unsentBytes ? 0 : idleChecks + 1;
        unsentBytes = call.unsentBytes;
        if (idleChecks >= IDLE_CHECKS_MAX)
          fail(ownError(STATUS.resourceExhausted, `the client stopped reading for ${clientSilenceMs} ms`));
      }, clientSilenceMs / IDLE_CHECKS_MAX);
    });
  } finally {
    clearInterval(timer);
  }
}
