// The requests behind `history`, `revisionAt` and the undo methods. All need protocol version 5. Filtering the history,
// and undoing several changes of one key (a "run"), need version 6.
import { Op, historyRequest, revisionAtRequest, undoCheckRequest, undoRequest } from "@raftkv/protocol";
import type { HistoryQuery, KeyRange, Undo, UndoQuery } from "@raftkv/protocol";
import { rangeFault } from "./call.js";
import type { Call } from "./call.js";
import { fieldsOf, rareCall } from "./rare-calls.js";

function pastCall(op: Op, range: KeyRange | null, toWire: Call["toWire"]): Call {
  const call = rareCall(op, op === Op.undo, (id, ms) => toWire(id, ms, 0), fieldsOf);
  return { ...call, fault: (limits) => (range === null ? null : rangeFault(range, limits)) };
}

export function historyCall(query: HistoryQuery): Call {
  return pastCall(Op.history, query.range, (id, ms) => historyRequest(id, ms, query));
}

export function revisionAtCall(timeMs: number): Call {
  return pastCall(Op.revisionAt, null, (id, ms) => revisionAtRequest(id, ms, timeMs));
}

export function undoCheckCall(query: UndoQuery): Call {
  return pastCall(Op.undoCheck, query.range, (id, ms) => undoCheckRequest(id, ms, query));
}

export function undoCall(undo: Undo): Call {
  return pastCall(Op.undo, null, (id, ms) => undoRequest(id, ms, undo));
}
