import type { Command, CommandResult } from "@raftkv/fsm";
import type { ResultOf } from "./errors.js";
import type { ServiceConnection, ServiceData, Read } from "@raftkv/node";
import { REPLY_ERROR } from "@raftkv/protocol";
import type { Reply, WireRequest } from "@raftkv/protocol";
import { route } from "../grpc/call.js";
import type { Call, Route } from "../grpc/call.js";
import { STATUS, StatusError } from "../grpc/status.js";
import type { Status } from "../grpc/status.js";
import type { Encoded, Init, Method } from "../wire/index.js";
import { CANCELED, ownError, statusOfRefused } from "./errors.js";
import type { CallOfClient, LocalMember } from "./local-member.js";

export interface Reading<Result> {
  readonly linearizable: boolean;
  /** It takes turns with the ranges of other clients. */
  readonly isLarge: boolean;
  /** The keys that the user must be allowed to read. Without it the read is for root. */
  readonly needs?: Read<Result>["needs"];
  /** May be run a second time, when the leader's lease ended meanwhile (R19). */
  run(data: ServiceData): Result | Promise<Result>;
  /** Frees a result that nobody gets. */
  discard?(result: Result): void;
  /** About how large the answer is that will be made of it. */
  bytesOf?(result: Result): number;
}

const SKIPPED = Symbol("the call was canceled before the read");

type Settle<Result> = (resolve: (result: Result) => void, fail: (status: Status) => void) => void;

/**
 * Makes the requests of one call, one after the other, as promises. They reject with a `StatusError`, and at once when the call is
 * canceled, so that `finally` blocks always run.
 */
export class Caller {
  readonly member: LocalMember;
  readonly link: ServiceConnection;
  readonly #call: CallOfClient;
  #isCanceled = false;
  #fail: ((status: Status) => void) | null = null;

  constructor(member: LocalMember, call: CallOfClient, link: ServiceConnection = member.linkOf(call)) {
    this.member = member;
    this.link = link;
    this.#call = call;
  }

  /** A caller in the same name, whose requests are finished although the client leaves. */
  lasting(): Caller {
    const { member } = this;
    return new Caller(member, this.#call, member.ownLink.as(member.identityOf(this.#call).login));
  }

  get isCanceled(): boolean {
    return this.#isCanceled;
  }

  cancel(): void {
    this.#isCanceled = true;
    this.#fail?.(CANCELED);
  }

  /** Waits for whatever `begin` starts. */
  wait<Result>(begin: Settle<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      const fail = (status: Status): void => reject(new StatusError(status));
      this.#fail = fail;
      if (this.#isCanceled) fail(CANCELED);
      else begin(resolve, fail);
    });
  }

  /** Resolves with the result, also one that is a refusal of the state machine. */
  propose(command: Command): Promise<CommandResult> {
    return this.wait((done, fail) =>
      this.link.write(command, 0, { done, refused: (refusal) => fail(this.member.statusOf(refusal)) }),
    );
  }

  async write<Kind extends Command["kind"]>(
    command: Command & { readonly kind: Kind },
  ): Promise<ResultOf<Kind>> {
    return accepted<Kind>(await this.propose(command));
  }

  read<Result>(reading: Reading<Result>): Promise<Result> {
    return this.wait((resolve, fail) => {
      const read: Read<Result | StatusError | typeof SKIPPED> = {
        needs: reading.needs,
        linearizable: reading.linearizable,
        isLarge: reading.isLarge,
        deadlineMs: 0,
        run: (data) => (this.#isCanceled ? SKIPPED : runCatching(reading, data)),
        discard: (result) => {
          if (result !== SKIPPED && !(result instanceof StatusError)) reading.discard?.(result);
        },
        send: (result) => {
          if (result instanceof StatusError) fail(result);
          else if (result === SKIPPED || this.#isCanceled) read.discard?.(result);
          else {
            resolve(result);
            return reading.bytesOf?.(result) ?? 0;
          }
          return 0;
        },
        refused: (refusal) => {
          if (!this.member.readsLater(this.#call, refusal, read)) fail(this.member.statusOf(refusal));
        },
      };
      this.link.query(read);
    });
  }

  /** Resolves with the reply, also one that is a refusal. */
  askLeader(request: WireRequest): Promise<Reply> {
    return this.wait((resolve) => this.link.askLeader(request, resolve));
  }

  /** Rejects on a refusal. `op` is that of the request. */
  async ask<Op extends Reply["op"]>(op: Op, request: WireRequest): Promise<Extract<Reply, { op: Op }>> {
    return this.expect(op, await this.askLeader(request));
  }

  expect<Op extends Reply["op"]>(op: Op, reply: Reply): Extract<Reply, { op: Op }> {
    if (reply.op === REPLY_ERROR) throw new StatusError(this.member.statusOf(reply));
    if (reply.op !== op) throw new Error(`the leader answered request ${op} with reply ${reply.op}`);
    return reply as Extract<Reply, { op: Op }>;
  }
}

/** Returns a `StatusError` as a result. It depends on the state that was read, so the node must confirm it like an answer (R19). */
function runCatching<Result>(
  reading: Reading<Result>,
  data: ServiceData,
): Result | StatusError | Promise<Result | StatusError> {
  try {
    const result = reading.run(data);
    return result instanceof Promise ? result.catch(asResult) : result;
  } catch (error) {
    return asResult(error);
  }
}

function asResult(error: unknown): StatusError {
  if (error instanceof StatusError) return error;
  throw error;
}

/** @throws {StatusError} the state machine refused the command, which is of this kind. */
export function accepted<Kind>(result: CommandResult): ResultOf<Kind> {
  if (result.kind === "refused") throw new StatusError(statusOfRefused(result));
  return result as ResultOf<Kind>;
}

/** Runs `work`, which ends the call itself unless it throws. */
export function carryOut<Response>(
  member: LocalMember,
  call: Call<Response>,
  work: (caller: Caller) => Promise<void>,
): void {
  const caller = new Caller(member, call);
  call.onCancel = () => caller.cancel();
  work(caller).catch((error: unknown) => call.fail(statusOfFailure(member, error)));
}

/** What nobody expected is logged, and costs one call only. */
export function statusOfFailure(member: LocalMember, error: unknown): Status {
  if (error instanceof StatusError) return error;
  member.node.logger.error({ err: error }, "a call of etcd's API failed");
  return ownError(STATUS.internal, "the call failed; the node's log says why");
}

/** A route whose answer is what a promise gives. */
export function answering<Request, Response>(
  member: LocalMember,
  method: Method<Request, Response, "unary">,
  answer: NoInfer<
    (request: Request, caller: Caller, call: Call<Response>) => Promise<Init<Response> | Encoded>
  >,
): Route {
  return route(method, (request, call) =>
    carryOut(member, call, async (caller) => call.reply(await answer(request, caller, call))),
  );
}
