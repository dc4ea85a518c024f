// Makes key-value calls, and judges them by the model.
import type { RaftKvError } from "@raftkv/client";
import { Event, KV, RequestOp, ResponseOp, decode, encode } from "@raftkv/etcd";
import type { Init, MessageType } from "@raftkv/etcd";
import type { Link, Moment } from "./members.js";
import type { Model } from "./model.js";

export type Kind = "write" | "linearizable" | "serializable";

export interface Call {
  readonly kind: Kind;
  readonly request: RequestOp;
  readonly sent: Moment;
  /** The header of the response is cut down to its revision. */
  answer: {
    readonly revision: number;
    readonly response: Init<ResponseOp>;
    readonly changes: boolean;
  } | null;
  error: RaftKvError | null;
}

/**
 * Makes a call and records it. The order of revisions is checked at once, and the content later by `judgeCalls`.
 * @throws {RaftKvError} if the call fails.
 */
export async function makeCall(link: Link, kind: Kind, asked: Init<RequestOp>, calls: Call[]): Promise<Call> {
  const { members } = link;
  const request = decode(RequestOp, encode(RequestOp, asked));
  const call: Call = { kind, request, sent: members.now(link.member), answer: null, error: null };
  const oldest = (): number => (kind === "serializable" ? members.owed(call.sent) : call.sent.shown);
  calls.push(call);
  try {
    call.answer = await send(link, request);
  } catch (error) {
    call.error = error as RaftKvError;
    const isFuture = /^etcdserver: .* a future revision$/.test(call.error.message);
    if (isFuture && Math.max(...pastOf(request)) <= oldest())
      throw new Error(`${describe(call)} is told that a revision up to ${oldest()} is in the future`, {
        cause: error,
      });
    throw error;
  }
  const { changes, revision } = call.answer;
  if (revision - Number(changes) < oldest()) {
    const why =
      kind === "serializable" ? "it has a leader and had answered a write (C10)" : "a client had been told";
    throw new Error(
      `${describe(call)} is answered at revision ${revision}, although ${why} of revision ${oldest()}`,
    );
  }
  members.note(call.sent.member, revision, kind === "write");
  return call;
}

async function send(link: Link, request: RequestOp): Promise<NonNullable<Call["answer"]>> {
  const {
    request_delete_range: deletion,
    request_put: put,
    request_range: range,
    request_txn: txn,
  } = request;
  const [field, whole] =
    put !== null
      ? (["response_put", await link.call(KV.Put, put)] as const)
      : range !== null
        ? (["response_range", await link.call(KV.Range, range)] as const)
        : deletion !== null
          ? (["response_delete_range", await link.call(KV.DeleteRange, deletion)] as const)
          : (["response_txn", await link.call(KV.Txn, txn ?? {})] as const);
  const revision = whole.header?.revision ?? 0;
  const response = decode(ResponseOp, encode(ResponseOp, { [field]: { ...whole, header: { revision } } }));
  return { revision, response, changes: isChange(response) };
}

function isChange({
  response_delete_range: deletion,
  response_put: put,
  response_txn: txn,
}: ResponseOp): boolean {
  return put !== null || (deletion?.deleted ?? 0) > 0 || (txn?.responses.some(isChange) ?? false);
}

/** Returns the past revisions that a request reads. */
function pastOf({ request_range: range, request_txn: txn }: RequestOp): number[] {
  if (txn !== null) return [...txn.success, ...txn.failure].flatMap(pastOf);
  return range === null || range.revision === 0 ? [] : [range.revision];
}

/**
 * Checks that every answer is the model's at its revision, and that every revision of the history is the effect of
 * exactly one write. With the checks of `makeCall`, this proves that the order of revisions is a linearization.
 */
export function judgeCalls(calls: readonly Call[], model: Model): void {
  const unexplained = new Set(model.byRevision.keys());
  const explains = (request: RequestOp, revision: number): boolean =>
    areSame(Event, model.execute(request, revision - 1).events, model.byRevision.get(revision) ?? []);
  for (const call of calls) {
    const { answer, request } = call;
    if (answer === null) continue;
    const { changes, response, revision } = answer;
    const expected = model.execute(request, revision - Number(changes)).response;
    if (!areSame(ResponseOp, [response], [expected]))
      throw new Error(`${describe(call)} gets ${show(response)} instead of ${show(expected)}`);
    if (changes && !(unexplained.delete(revision) && explains(request, revision))) {
      const events = show(model.byRevision.get(revision) ?? []);
      throw new Error(`${describe(call)} is answered with revision ${revision}, whose events are ${events}`);
    }
  }
  // Deletes can have equal effects, so the writes with unknown outcomes are assigned by bipartite matching.
  const unknown = calls.filter(({ error, kind }) => kind === "write" && error?.outcomeKnown === false);
  const assigned = new Map<Call, number>();
  const assign = (revision: number, tried: Set<Call>): boolean =>
    unknown.some((call) => {
      if (tried.has(call) || revision <= call.sent.shown || !explains(call.request, revision)) return false;
      const other = assigned.get(call);
      if (other !== undefined && !assign(other, tried.add(call))) return false;
      assigned.set(call, revision);
      return true;
    });
  for (const revision of unexplained) {
    if (assign(revision, new Set())) continue;
    const events = show(model.byRevision.get(revision));
    throw new Error(
      `revision ${revision} repeats a write, or is that of a write that was refused: ${events}`,
    );
  }
}

export function areSame<Message>(
  type: MessageType<Message>,
  some: readonly NoInfer<Init<Message>>[],
  others: readonly NoInfer<Init<Message>>[],
): boolean {
  return (
    some.length === others.length &&
    some.every(
      (one, at) => Buffer.compare(encode(type, one), encode(type, others[at] as Init<Message>)) === 0,
    )
  );
}

export function describe({ kind, request, sent }: Call): string {
  const what = kind === "write" ? "write" : `${kind} read`;
  return `the ${what} sent to ${sent.member} at ${(sent.atMs / 1000).toFixed(3)} s, ${show(request)},`;
}

/** Formats a message without its empty fields. */
export function show(message: unknown): string {
  return JSON.stringify(message, function (this: Record<string, unknown>, name, value: unknown) {
    const raw = this[name];
    const shown = raw instanceof Uint8Array ? Buffer.from(raw).toString().replace(/\.+$/, "…") : value;
    return typeof shown === "bigint" ? String(shown) : shown || undefined;
  });
}
