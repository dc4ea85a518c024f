import type { Message } from "./messages.js";
import type { RaftState } from "./state.js";

/** Sends a reply that vouches only for the current term. The reply waits only if the term is not on disk (R1). */
export function replyOnceTermIsDurable(state: RaftState, message: Message): void {
  if (state.durableTerm === state.currentTerm) state.outbox.send(message);
  else state.outbox.sendAfterSync(message);
}
