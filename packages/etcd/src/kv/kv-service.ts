import { isReadOnly, writesTwice } from "@raftkv/protocol";
import type { Txn } from "@raftkv/protocol";
import { accepted, answering, carryOut } from "../api/caller.js";
import type { Caller } from "../api/caller.js";
import { COMPACTED, DUPLICATE_KEY, REQUEST_TOO_LARGE, refuse } from "../api/errors.js";
import type { LocalMember } from "../api/local-member.js";
import type { CommandResult, ResultOf } from "../api/node-types.js";
import { route } from "../grpc/call.js";
import type { Call, Route } from "../grpc/call.js";
import { withLeaseIds } from "../lease/lease-ids.js";
import { refuseUnderAlarm } from "../maintenance/alarms.js";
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
import { branchesOnly, txnPieces } from "./large-txn.js";
import { KeyRead, PutAnswer } from "./one-key.js";
import { Ranges } from "./ranges.js";
import { clamped } from "./selection.js";
import { txnResponseOf } from "./txn-response.js";
import { checkKeys, checkPut, checkRange, checkTxn } from "./validate.js";

export function kvRoutes(member: LocalMember): Route[] {
  const ranges = new Ranges(member.node.options);
  return [
    route(KV.Range, (request, call) => {
      checkRange(request);
      refuseUnderAlarm(member, false);
      if (request.range_end.length === 0) member.linkOf(call).read(new KeyRead(member, request, call));
      else carryOut(member, call, (caller) => ranges.answer(caller, request, call));
    }),
    route(KV.Put, (request, call) => {
      checkPut(request, member.node.limits);
      checkWrite(member, call, true);
      if (request.prev_kv) carryOut(member, call, async (caller) => call.reply(await swap(caller, request)));
      else member.linkOf(call).write(putOf(request), 0, new PutAnswer(member, call));
    }),
    answering(member, KV.DeleteRange, async (request, caller, call) => {
      checkKeys(request, member.node.limits);
      checkWrite(member, call, false);
      return deleteRange(caller, request);
    }),
    route(KV.Txn, (request, call) => carryOut(member, call, (caller) => txn(request, caller, call, ranges))),
    answering(member, KV.Compact, async ({ revision }, caller) => {
      refuseUnderAlarm(member, false);
      if (revision > 0) await caller.write({ kind: "compact", revision: clamped(revision) });
      else {
        // Revision 0 compacts nothing, and is in order as long as nothing else was compacted.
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

async function swap(caller: Caller, request: PutRequest): Promise<Init<PutResponse>> {
  const { previous, revision } = await caller.write(putOf(request));
  return withLeaseIds(caller, (ids) => ({
    header: caller.member.header(revision),
    prev_kv: previous === null ? null : toKeyValue(previous, ids),
  }));
}

async function deleteRange(caller: Caller, request: DeleteRangeRequest): Promise<Init<DeleteRangeResponse>> {
  const { member } = caller;
  const range = rangeOf(request);
  if (range === null) {
    const revision = await caller.read({
      linearizable: true,
      isLarge: false,
      needs: "login",
      run: ({ store }) => store.revision,
    });
    return { header: member.header(revision) };
  }
  const command = { kind: "delete", range, wantPrevious: request.prev_kv } as const;
  let result = await caller.propose(command);
  // The large form takes many more keys, but only the newest format of the log has it.
  if (result.kind === "refused" && "rangeDeleteKeysMax" in result.facts)
    result = await caller.propose({ ...command, isLarge: true });
  const { deleted, previous, revision } = accepted<"delete">(result);
  return withLeaseIds(caller, (ids) => ({
    header: member.header(revision),
    deleted,
    prev_kvs: previous.map((entry) => toKeyValue(entry, ids)),
  }));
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
  let result: ResultOf<"txn">;
  if (isReadOnly(command)) {
    refuseUnderAlarm(member, false);
    const linearizable = !isSerializable(request);
    const found = await readTxn(caller, command, linearizable);
    if (found.kind === "refused" && found.code === "TOO_LARGE") {
      const outcome = accepted<"txn">(await readTxn(caller, branchesOnly(command), linearizable));
      const header = member.header(outcome.revision);
      await ranges.answerOfMany(caller, call, (read) => txnPieces(request, outcome, header, read));
      return;
    }
    result = accepted<"txn">(found);
  } else {
    checkWrite(member, call, puts(command));
    result = await caller.write(command);
  }
  const response = await withLeaseIds(caller, (ids) => ({
    header: member.header(result.revision),
    ...txnResponseOf(request, result, ids),
  }));
  call.reply(response);
}

/** Carries out a transaction that writes nothing, without the log. */
function readTxn(caller: Caller, command: Txn, linearizable: boolean): Promise<CommandResult> {
  return caller.read({
    linearizable,
    isLarge: true,
    needs: command,
    run: ({ machine }) => machine.read(command),
  });
}

/** etcd takes a transaction of compares alone for serializable too. Nobody has asked for a stale answer then, so it is not here. */
function isSerializable({ failure, success }: TxnRequest): boolean {
  const ops = [...success, ...failure];
  return ops.length > 0 && ops.every((op) => op.request_range?.serializable === true);
}

function puts(command: Txn): boolean {
  return [...command.then, ...command.else].some(
    (op) => op.kind === "put" || (op.kind === "txn" && puts(op)),
  );
}
