import type { Login } from "@raftkv/node";
import { setImmediate } from "@raftkv/base/timers";
import { PERMISSION_DENIED, statusOfRefused } from "../wire/errors.js";
import type { LocalMember } from "../api/local-member.js";
import type { Call, RequestListener } from "../calls/call.js";
import type { Status } from "../wire/status.js";
import type { Id, LeaseKeepAliveRequest, LeaseKeepAliveResponse } from "../wire/index.js";
import { leaseNumberOf } from "../api/lease-ids.js";

/** A stream is paused at this many unanswered requests, so that one client cannot delay others' renewals (C7). */
const UNANSWERED_MAX = 256;

interface Renewal {
  readonly stream: KeepAliveStream;
  readonly login: Login;
  readonly id: Id;
  readonly onAnswered: (() => void)[];
}

interface UserBatch {
  readonly login: Login;
  readonly renewals: Renewal[];
}

/**
 * Batches the lease renewals of all streams on this member. Renewals are replicated (F5), so only one batch is in
 * flight at a time, and requests that arrive meanwhile join the next batch. This also keeps each stream's responses in
 * request order.
 */
export class KeepAlives {
  readonly #member: LocalMember;
  readonly #waiting: Renewal[] = [];
  /** The latest unanswered renewal of each lease. */
  readonly #unanswered = new Map<Id, Renewal>();
  #isBatchUnderWay = false;

  constructor(member: LocalMember) {
    this.#member = member;
  }

  open(call: Call<LeaseKeepAliveResponse>): RequestListener<LeaseKeepAliveRequest> {
    const stream = new KeepAliveStream(call);
    const { login } = this.#member.identityOf(call);
    return {
      onRequest: ({ ID }) => {
        stream.asked();
        const renewal = { stream, login, id: ID, onAnswered: [] };
        this.#waiting.push(renewal);
        this.#unanswered.set(ID, renewal);
        this.#sendSoon();
      },
      onEnd: () => stream.ended(),
    };
  }

  /** Waits until the lease's pending renewal is answered, so that a later revoke cannot overtake it (as in etcd). */
  async whenAnswered(id: Id): Promise<void> {
    const renewal = this.#unanswered.get(id);
    if (renewal !== undefined) await new Promise<void>((resolve) => renewal.onAnswered.push(resolve));
  }

  #sendSoon(): void {
    if (this.#isBatchUnderWay || this.#waiting.length === 0) return;
    this.#isBatchUnderWay = true;
    setImmediate(() => this.#send());
  }

  /** Writes one log entry per user, so that each entry is authorized against its own login (A2). */
  #send(): void {
    const batch = this.#waiting.splice(0, this.#member.node.limits.operationsInTxn);
    const userBatches = groupByUser(batch);
    let usersLeft = userBatches.size;
    const onUserAnswered = (): void => {
      usersLeft -= 1;
      if (usersLeft === 0) this.#endBatch(batch);
    };
    for (const { login, renewals } of userBatches.values()) this.#renew(login, renewals, onUserAnswered);
  }

  #endBatch(batch: readonly Renewal[]): void {
    for (const renewal of batch) {
      if (this.#unanswered.get(renewal.id) === renewal) this.#unanswered.delete(renewal.id);
      for (const resolve of renewal.onAnswered) resolve();
    }
    this.#isBatchUnderWay = false;
    this.#sendSoon();
  }

  /** Renews one user's leases, and answers or fails each request. An id whose lease number is 0 names no lease. */
  #renew(login: Login, renewals: readonly Renewal[], onAnswered: () => void): void {
    const member = this.#member;
    const leases = [...new Set(renewals.map(({ id }) => leaseNumberOf(id)))].filter((lease) => lease !== 0);
    const fail = (status: Status): void => {
      for (const { stream } of renewals) stream.call.fail(status);
      onAnswered();
    };
    const answer = (ttlsMs: ReadonlyMap<number, number>): void => {
      const header = member.header();
      for (const { id, stream } of renewals) {
        const lease = leaseNumberOf(id);
        // The result omits the leases that the user may not renew (A4).
        const ttlMs = lease === 0 ? 0 : ttlsMs.get(lease);
        if (ttlMs === undefined) stream.deny();
        else stream.answer({ header, ID: id, TTL: Math.ceil(ttlMs / 1_000) });
      }
      onAnswered();
    };
    if (leases.length === 0) {
      answer(new Map());
      return;
    }
    member.ownLink.as(login).write({ kind: "leaseKeepAlive", leases }, 0, {
      done(result) {
        if (result.kind === "refused") fail(statusOfRefused(result));
        else if (result.kind === "leaseKeepAlive")
          answer(new Map(result.leases.map(({ lease, ttlMs }) => [lease, ttlMs])));
      },
      refused: (refusal) => fail(member.statusOf(refusal)),
    });
  }
}

function groupByUser(batch: readonly Renewal[]): Map<Login["proof"], UserBatch> {
  const byUser = new Map<Login["proof"], UserBatch>();
  for (const renewal of batch) {
    const { login } = renewal;
    const userBatch = byUser.get(login.proof) ?? { login, renewals: [] };
    byUser.set(login.proof, userBatch);
    // Skip the renewals of a disconnected client, because the client may expect its lease to expire now.
    if (!renewal.stream.call.isOver) userBatch.renewals.push(renewal);
  }
  return byUser;
}

/** One client's stream. It is paused while answers pile up, and ends only when no request is left unanswered. */
class KeepAliveStream {
  readonly call: Call<LeaseKeepAliveResponse>;
  #unanswered = 0;
  #canWrite = true;
  #isPaused = false;
  #hasClientEnded = false;
  #isDenied = false;

  constructor(call: Call<LeaseKeepAliveResponse>) {
    this.call = call;
    call.onDrain = () => {
      this.#canWrite = true;
      this.#endOrAdjustFlow();
    };
  }

  asked(): void {
    this.#unanswered += 1;
    this.#endOrAdjustFlow();
  }

  answer(response: LeaseKeepAliveResponse): void {
    this.#unanswered -= 1;
    this.#canWrite = this.call.send(response);
    this.#endOrAdjustFlow();
  }

  /** Fails the stream, but only after answering the pending renewals of the client's other leases. */
  deny(): void {
    this.#unanswered -= 1;
    this.#isDenied = true;
    this.#endOrAdjustFlow();
  }

  ended(): void {
    this.#hasClientEnded = true;
    this.#endOrAdjustFlow();
  }

  #endOrAdjustFlow(): void {
    if (this.#isDenied && this.#unanswered === 0) this.call.fail(PERMISSION_DENIED);
    else if (this.#hasClientEnded && this.#unanswered === 0) this.call.end();
    const mustPause = this.#isDenied || !this.#canWrite || this.#unanswered >= UNANSWERED_MAX;
    if (mustPause === this.#isPaused) return;
    this.#isPaused = mustPause;
    if (mustPause) this.call.pause();
    else this.call.resume();
  }
}
