import { clearInterval, nextTurn, setInterval } from "@raftkv/protocol/timers";
import type { Caller } from "../api/caller.js";
import { ownError } from "../api/errors.js";
import type { Call } from "../grpc/call.js";
import { STATUS } from "../grpc/status.js";

/** A smaller answer is handed to the transport at once. */
const AT_ONCE_BYTES = 4 * 1024 * 1024;
/** JSON takes long to make, so a turn makes that of about so many bytes. */
const JSON_TURN_BYTES = 128 * 1024;
/** How often a reader is looked at before it has taken nothing for too long. */
const LOOKS = 4;

/**
 * Sends one response and ends the call. A large one is handed over as the client reads it, since the node cuts a connection that has very
 * much unsent (C7). Takes the pieces out of the array.
 */
export async function sendPieces(caller: Caller, call: Call<unknown>, pieces: Uint8Array[]): Promise<void> {
  const bytes = pieces.reduce((sum, piece) => sum + piece.length, 0);
  if (bytes <= (call.isGateway ? JSON_TURN_BYTES : AT_ONCE_BYTES)) {
    call.replyInPieces(pieces);
    return;
  }
  const send = call.beginInPieces(bytes);
  let turnBytes = 0;
  for (let piece = pieces.shift(); piece !== undefined; piece = pieces.shift()) {
    if (!send(piece)) await drained(caller, call);
    turnBytes += piece.length;
    if (!call.isGateway || turnBytes < JSON_TURN_BYTES) continue;
    // A socket that takes everything drains within the same turn.
    await nextTurn();
    turnBytes = 0;
  }
  call.end();
}

/** Fails once the client has read nothing for too long. Looks are counted, not time, since the node itself may have stood still. */
async function drained(caller: Caller, call: Call<unknown>): Promise<void> {
  const { clientSilenceMs } = caller.member.node.options;
  let looker: ReturnType<typeof setInterval> | undefined;
  try {
    await caller.wait<void>((resolve, fail) => {
      let [unsentBytes, idleLooks] = [call.unsentBytes, 0];
      call.onDrain = resolve;
      looker = setInterval(() => {
        idleLooks = call.unsentBytes < unsentBytes ? 0 : idleLooks + 1;
        unsentBytes = call.unsentBytes;
        if (idleLooks >= LOOKS)
          fail(
            ownError(STATUS.resourceExhausted, `nothing of the answer was read for ${clientSilenceMs} ms`),
          );
      }, clientSilenceMs / LOOKS);
    });
  } finally {
    clearInterval(looker);
  }
}
