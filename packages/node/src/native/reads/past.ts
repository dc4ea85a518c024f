import { Op, historyReply, revisionAtReply, undoCheckReply } from "@raftkv/protocol";
import type { PastRequest, WireReply } from "@raftkv/protocol";
import type { Login } from "../../auth/login.js";
import type { RequestRefusal } from "../../base/refusals.js";
import type { ServingData } from "../../group/serving.js";

const NO_TIMES: RequestRefusal = {
  code: "NOT_UPGRADED",
  message: "changes have times only once every member is upgraded: until then, name a revision",
};

/** Answers a request about the store's history: a list of changes, the revision at a time, or the check of an undo. */
export async function pastReply(
  request: PastRequest,
  { group, machine }: ServingData,
  login: Login | undefined,
  isWanted: () => boolean,
): Promise<WireReply | RequestRefusal> {
  const { past, users } = machine;
  const { requestId } = request;
  // The user's permissions limit what `past` shows. Changes are stamped with log time, which is not a date. `originMs`
  // turns it into one by this node's own clock, for the changes made while the voters had not agreed on the time.
  const viewer = { user: login?.numberIn(users) ?? 0, originMs: Date.now() - group.logTimeMs };
  switch (request.op) {
    case Op.history:
      return historyReply(requestId, await past.history(request.query, viewer));
    case Op.revisionAt: {
      const moment = past.hasStamps ? await past.timestampOf(request.timeMs, viewer) : NO_TIMES;
      return "code" in moment ? moment : revisionAtReply(requestId, moment);
    }
    case Op.undoCheck:
      return undoCheckReply(requestId, await past.checkUndo(request.query, viewer, isWanted));
  }
}
