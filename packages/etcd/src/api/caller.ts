import type { Command, CommandResult } from "@raftkv/fsm";
import type { ResultOf } from "../wire/errors.js";
import type { Read, ReadContext, ServiceConnection, ServiceData } from "@raftkv/node";
import { REPLY_ERROR } from "@raftkv/protocol";
import type { Reply, WireRequest } from "@raftkv/protocol";
import { route } from "../calls/call.js";
import type { Call, Route } from "../calls/call.js";
import { STATUS, StatusError } from "../wire/status.js";
import type { Status } from "../wire/status.js";
import type { Encoded, Init, Method } from "../wire/index.js";
import { CANCELED, ownError, statusOfRefused } from "../wire/errors.js";
import type { ClientCall, LocalMember } from "./local-member.js";

export interface ReadSpec<Result> {
  readonly linearizable: boolean;
  /** Large reads from different clients take turns. */
  readonly isLarge: boolean;
  /** The keys that the user must be allowed to read. If omitted, the read requires the root role. */
  readonly needs?: Read<Result>["needs"];
  /** Performs the read. The node runs it again if the leader's lease expired in the meantime (R19). */
  run(data: ServiceData, context?: ReadContext): Result | Promise<Result>;
  discard?(result: Result): void;
  /** Estimates the size of the response that will be built from the result. */
  bytesOf?(result: Result): number;
}

const SKIPPED = Symbol("the call was canceled before the read");

type Settle<Result> = (resolve: (result: Result) => void, fail: (status: Status) => void) => void;

/** Runs a call's requests one at a time. A request that fails or is canceled rejects with a `StatusError`. */
export class Caller {
  readonly member: LocalMember;
  readonly link: ServiceConnection;
  /** The node drops the requests that still wait when this call ends. */
  readonly pending: ClientCall | undefined;
  readonly #call: ClientCall;
  #isCanceled = false;
  #failCurrentWait: ((status: Status) => void) | null = null;

  constructor(member: LocalMember, call: ClientCall, link = member.linkOf(call), outlastsCall = false) {
    this.member = member;
    this.link = link;
    this.pending = outlastsCall ? undefined : call;
    this.#call = call;
  }

  /** Returns a caller for the same user that learns each outcome, even if the client disconnects. */
  detached({ outlastsCall }: { readonly outlastsCall: boolean }): Caller {
    const { member } = this;
    const link = member.ownLink.as(member.identityOf(this.#call).login);
    return new Caller(member, this.#call, link, outlastsCall);
  }

  get isCanceled(): boolean {
    return this.#isCanceled;
  }

  cancel(): void {
    this.#isCanceled = true;
    this.#failCurrentWait?.(CANCELED);
  }

  /** Runs a callback-style operation as a promise, which `cancel` rejects. */
  wait<Result>(begin: Settle<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      const fail = (status: Status): void => reject(new StatusError(status));
      // A dead caller that has reached V8's old generation would keep the result alive, through `fail` and its promise.
      const succeed = (result: Result): void => {
        if (this.#failCurrentWait === fail) this.#failCurrentWait = null;
        resolve(result);
      };
      this.#failCurrentWait = fail;
      if (this.#isCanceled) fail(CANCELED);
      else begin(succeed, fail);
    });
  }

  /** Resolves with the command's result, even if the state machine rejected the command. */
  propose(command: Command): Promise<CommandResult> {
    const { link, member, pending } = this;
    return this.wait((done, fail) =>
      link.write(command, 0, { done, refused: (refusal) => fail(member.statusOf(refusal)) }, pending),
    );
  }

  async write<Kind extends Command["kind"]>(
    command: Command & { readonly kind: Kind },
  ): Promise<ResultOf<Kind>> {
    return accepted<Kind>(await this.propose(command));
  }

  read<Result>(spec: ReadSpec<Result>): Promise<Result> {
    return this.wait((resolve, fail) => {
      const read: Read<Result | StatusError | typeof SKIPPED> = {
        needs: spec.needs,
        linearizable: spec.linearizable,
        isLarge: spec.isLarge,
        deadlineMs: 0,
        run: (data, context?: ReadContext) => (this.#isCanceled ? SKIPPED : runCatching(spec, data, context)),
        discard: (result) => {
          if (result !== SKIPPED && !(result instanceof StatusError)) spec.discard?.(result);
        },
        send: (result) => {
          if (result instanceof StatusError) fail(result);
          else if (result === SKIPPED || this.#isCanceled) read.discard?.(result);
          else {
            resolve(result);
            return spec.bytesOf?.(result) ?? 0;
          }
          return 0;
        },
        refused: (refusal) => {
          if (!this.member.retryReadLater(this.#call, refusal, read)) fail(this.member.statusOf(refusal));
        },
      };
      this.link.query(read, this.pending);
    });
  }

  /** Resolves with the leader's reply, even if the reply is an error. */
  askLeader(request: WireRequest): Promise<Reply> {
    return this.wait((resolve) => this.link.askLeader(request, resolve, this.pending));
  }

  /** Like `askLeader`, but rejects on an error reply. `op` must be the request's opcode. */
  async ask<Op extends Reply["op"]>(op: Op, request: WireRequest): Promise<Extract<Reply, { op: Op }>> {
    return this.expect(op, await this.askLeader(request));
  }

  expect<Op extends Reply["op"]>(op: Op, reply: Reply): Extract<Reply, { op: Op }> {
    if (reply.op === REPLY_ERROR) throw new StatusError(this.member.statusOf(reply));
    if (reply.op !== op) throw new Error(`the leader answered request ${op} with reply ${reply.op}`);
    return reply as Extract<Reply, { op: Op }>;
  }
}

/**
 * Runs the read, and returns any `StatusError` as a result instead of throwing it. The node confirms that a result is
 * not stale by checking the leader's lease, but a thrown error would skip that check (R19). Errors need the check too,
 * because an error such as "compacted" can be caused by stale data.
 */
function runCatching<Result>(
  spec: ReadSpec<Result>,
  data: ServiceData,
  context?: ReadContext,
): Result | StatusError | Promise<Result | StatusError> {
  try {
    const result = spec.run(data, context);
    return result instanceof Promise ? result.catch(asResult) : result;
  } catch (error) {
    return asResult(error);
  }
}

function asResult(error: unknown): StatusError {
  if (error instanceof StatusError) return error;
  throw error;
}

/** Narrows the result to the command's kind. @throws {StatusError} if the state machine rejected the command. */
export function accepted<Kind>(result: CommandResult): ResultOf<Kind> {
  if (result.kind === "refused") throw new StatusError(statusOfRefused(result));
  return result as ResultOf<Kind>;
}

/** Runs `work`, which must end the call. If `work` throws, the call fails with that error. */
export function runCall<Response>(
  member: LocalMember,
  call: Call<Response>,
  work: (caller: Caller) => Promise<void>,
): void {
  const caller = new Caller(member, call);
  call.onCancel = () => caller.cancel();
  work(caller).catch((error: unknown) => call.fail(statusOfFailure(member, error)));
}

/** Converts an error to a status. An unexpected error is logged and fails only the current call. */
export function statusOfFailure(member: LocalMember, error: unknown): Status {
  if (error instanceof StatusError) return error;
  member.node.logger.error({ err: error }, "an etcd API call failed");
  return ownError(STATUS.internal, "internal error: see the node's log");
}

export function asyncRoute<Request, Response>(
  member: LocalMember,
  method: Method<Request, Response, "unary">,
  answer: NoInfer<
    (request: Request, caller: Caller, call: Call<Response>) => Promise<Init<Response> | Encoded>
  >,
): Route {
  return route(method, (request, call) =>
    runCall(member, call, async (caller) => call.reply(await answer(request, caller, call))),
  );
}
