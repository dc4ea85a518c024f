import type { CommandResult } from "@raftkv/fsm";
import { isReadOnly, writesTwice } from "@raftkv/protocol";
import type { KeyRange, Txn } from "@raftkv/protocol";
import { accepted, asyncRoute, runCall, statusOfFailure } from "../api/caller.js";
import type { Caller } from "../api/caller.js";
import { COMPACTED, DUPLICATE_KEY, REQUEST_TOO_LARGE, ownError, refuse } from "../wire/errors.js";
import type { LocalMember } from "../api/local-member.js";
import { route } from "../calls/call.js";
import type { Call, Route } from "../calls/call.js";
import { STATUS } from "../wire/status.js";
import { withLeaseIds } from "../api/lease-ids.js";
import { refuseUnderAlarm } from "../api/alarms.js";
import { KV } from "../wire/index.js";
import type {
  DeleteRangeRequest,
  DeleteRangeResponse,
  Init,
  PutRequest,
  PutResponse,
} from "../wire/index.js";
import type { TxnRequest, TxnResponse } from "../wire/index.js";
import { putOf, txnOf } from "./commands.js";
import { rangeOf, toKeyValue } from "./keys.js";
import { SplitTxn, deletePieces } from "./large-answers.js";
import { KeyRead, PutAnswer } from "./one-key.js";
import { Ranges } from "./ranges.js";
import { clamped } from "./selection.js";
import { revisionBefore, txnResponseOf } from "./txn-response.js";
import { checkKeys, checkPut, checkRange, checkRangeStream, checkTxn } from "./validate.js";

/**
 * Returns the handlers of etcd's KV service. The boolean passed to `refuseUnderAlarm` and `checkWrite` says whether the
 * request grows the store, which a NOSPACE alarm forbids. `caller.propose` returns the state machine's refusal as a
 * result, whereas `caller.write` and `accepted` throw it.
 */
export function kvRoutes(member: LocalMember): Route[] {
  const ranges = new Ranges(member.node.options);
  return [
    route(KV.Range, (request, call) => {
      checkRange(request);
      refuseUnderAlarm(member, false);
      if (request.range_end.length === 0) member.linkOf(call).query(new KeyRead(member, request, call), call);
      else runCall(member, call, (caller) => ranges.answer(caller, request, call));
    }),
    route(KV.RangeStream, (request, call) => {
      checkRangeStream(request);
      refuseUnderAlarm(member, false);
      runCall(member, call, (caller) => ranges.stream(caller, request, call));
    }),
    route(KV.Put, (request, call) => {
      checkPut(request, member.node.limits);
      checkWrite(member, call, true);
      if (request.prev_kv)
        runCall(member, call, async (caller) => call.reply(await putWithPrevious(caller, request)));
      else member.linkOf(call).write(putOf(request), 0, new PutAnswer(member, call), call);
    }),
    route(KV.DeleteRange, (request, call) => {
      checkKeys(request, member.node.limits);
      checkWrite(member, call, false);
      runCall(member, call, (caller) => deleteRange(request, caller, call, ranges));
    }),
    route(KV.Txn, (request, call) => runCall(member, call, (caller) => txn(request, caller, call, ranges))),
    asyncRoute(member, KV.Compact, async ({ revision }, caller) => {
      refuseUnderAlarm(member, false);
      if (revision > 0) await caller.write({ kind: "compact", revision: clamped(revision) });
      else {
        // Compacting to revision 0 is a no-op, which succeeds only if the store has never been compacted.
        const floor = await caller.read({
          linearizable: true,
          isLarge: false,
          run: ({ store }) => store.compactionFloor,
        });
        if (revision < 0 || floor > 0) refuse(COMPACTED);
      }
      return { header: member.header() };
    }),
  ];
}

function checkWrite(member: LocalMember, call: Call<unknown>, grows: boolean): void {
  if (call.requestBytes > member.node.options.etcdRequestBytes) refuse(REQUEST_TOO_LARGE);
  refuseUnderAlarm(member, grows);
}

async function putWithPrevious(caller: Caller, request: PutRequest): Promise<Init<PutResponse>> {
  const { previous, revision } = await caller.write(putOf(request));
  return withLeaseIds(caller, (ids) => ({
    header: caller.member.header(revision),
    prev_kv: previous === null ? null : toKeyValue(previous, ids),
  }));
}

/** A null `range` is empty, so only the revision is read. The `facts` of a refusal name the limit that was exceeded. */
async function deleteRange(
  request: DeleteRangeRequest,
  caller: Caller,
  call: Call<DeleteRangeResponse>,
  ranges: Ranges,
): Promise<void> {
  const { member } = caller;
  const range = rangeOf(request);
  if (range === null) {
    const revision = await caller.read({
      linearizable: true,
      isLarge: false,
      needs: "login",
      run: ({ store }) => store.revision,
    });
    call.reply({ header: member.header(revision) });
    return;
  }
  const result = await deleteKeys(caller, range, request.prev_kv);
  // The previous values are too large for one result. Delete without them, and read them from history instead.
  if (result.kind === "refused" && "answerBytesMax" in result.facts) {
    const { deleted, revision } = accepted<"delete">(await deleteKeys(caller, range, false));
    const response = { header: member.header(revision), deleted };
    const before = deleted > 0 ? revision - 1 : revision;
    await ranges
      .answerFromRanges(caller, call, (read) => deletePieces(request, response, before, read))
      .catch((error: unknown) => refuseAfterWrite(member, revision, error));
    return;
  }
  const { deleted, previous, revision } = accepted<"delete">(result);
  const response = await withLeaseIds(caller, (ids) => ({
    header: member.header(revision),
    deleted,
    prev_kvs: previous.map((entry) => toKeyValue(entry, ids)),
  }));
  call.reply(response);
}

async function deleteKeys(caller: Caller, range: KeyRange, wantPrevious: boolean): Promise<CommandResult> {
  const command = { kind: "delete", range, wantPrevious } as const;
  const result = await caller.propose(command);
  // A delete with too many keys is retried with `isLarge`, which raises the limit. The first attempt omits that flag
  // because the flag requires the newest log format.
  const isTooMany = result.kind === "refused" && "rangeDeleteKeysMax" in result.facts;
  return isTooMany ? caller.propose({ ...command, isLarge: true }) : result;
}

async function txn(
  request: TxnRequest,
  caller: Caller,
  call: Call<TxnResponse>,
  ranges: Ranges,
): Promise<void> {
  const { member } = caller;
  checkTxn(request, member.node.options.etcdTxnOperations, member.node.limits);
  const command = txnOf(request);
  if (writesTwice(command)) refuse(DUPLICATE_KEY);
  const writes = !isReadOnly(command);
  if (writes) checkWrite(member, call, containsPut(command));
  else refuseUnderAlarm(member, false);
  const run = (txnCommand: typeof command): Promise<CommandResult> =>
    writes ? caller.propose(txnCommand) : readTxn(caller, txnCommand, !isSerializable(request));
  const fullResult = await run(command);
  // If the result is too large, run the transaction without its reads, and serve those from history.
  const split =
    fullResult.kind === "refused" && fullResult.code === "TOO_LARGE" ? new SplitTxn(request) : null;
  const executedRequest = split?.withoutReads ?? request;
  const result = accepted<"txn">(split === null ? fullResult : await run(txnOf(executedRequest)));
  const response = await withLeaseIds(caller, (ids) => ({
    header: member.header(result.revision),
    ...txnResponseOf(executedRequest, result, ids),
  }));
  if (split === null) {
    call.reply(response);
    return;
  }
  const revisions = { before: revisionBefore(result), after: result.revision };
  const sending = ranges.answerFromRanges(caller, call, (read) => split.pieces(response, revisions, read));
  await (writes
    ? sending.catch((error: unknown) => refuseAfterWrite(member, result.revision, error))
    : sending);
}

/** Reports that a write succeeded but its response failed. An ordinary error would make the client repeat the write. */
function refuseAfterWrite(member: LocalMember, revision: number, error: unknown): never {
  const { message } = statusOfFailure(member, error);
  const text = `the request was carried out at revision ${revision}, but its response could not be sent: ${message}`;
  return refuse(ownError(STATUS.unknown, text));
}

function readTxn(caller: Caller, command: Txn, linearizable: boolean): Promise<CommandResult> {
  return caller.read({
    linearizable,
    isLarge: true,
    needs: command,
    run: ({ machine }) => machine.read(command),
  });
}

/**
 * A transaction is serializable (may read stale data) only if all its operations are ranges that allow this. Unlike in
 * etcd, a transaction with only compares is not serializable, since the client never allowed stale reads.
 */
function isSerializable({ failure, success }: TxnRequest): boolean {
  const ops = [...success, ...failure];
  return ops.length > 0 && ops.every((op) => op.request_range?.serializable === true);
}

function containsPut(command: Txn): boolean {
  return [...command.then, ...command.else].some(
    (op) => op.kind === "put" || (op.kind === "txn" && containsPut(op)),
  );
}
