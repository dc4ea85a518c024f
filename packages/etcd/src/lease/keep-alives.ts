import { setImmediate } from "@raftkv/protocol/timers";
import { statusOfRefused } from "../api/errors.js";
import type { LocalMember } from "../api/local-member.js";
import type { Call, RequestListener } from "../grpc/call.js";
import type { Status } from "../grpc/status.js";
import type { Id, LeaseKeepAliveRequest, LeaseKeepAliveResponse } from "../wire/index.js";
import { leaseNumberOf } from "./lease-ids.js";

/** A stream with so many unanswered requests is not read, so that no client holds up the leases of others (C7). */
const UNANSWERED_MAX = 256;

interface Renewal {
  readonly stream: KeepAliveStream;
  readonly id: Id;
  /** What waits for its answer. */
  readonly behind: (() => void)[];
}

/**
 * Renews the leases of all streams of this member together. Each renewal is replicated (F5), so one entry of the log is under way at a
 * time, and what comes meanwhile shares the next. That also keeps the answers of a stream in the order of its requests.
 */
export class KeepAlives {
  readonly #member: LocalMember;
  readonly #waiting: Renewal[] = [];
  /** The latest renewal of each lease that has no answer yet. */
  readonly #unanswered = new Map<Id, Renewal>();
  #isBusy = false;

  constructor(member: LocalMember) {
    this.#member = member;
  }

  open(call: Call<LeaseKeepAliveResponse>): RequestListener<LeaseKeepAliveRequest> {
    const stream = new KeepAliveStream(call);
    const member = this.#member;
    const { login } = member.identityOf(call);
    return {
      onRequest: ({ ID }) => {
        // The renewals of all users share an entry in the node's own name, so each login is judged here.
        const refusal = member.node.auth.refusalOf(login, "login");
        if (refusal !== null) {
          call.fail(member.statusOf(refusal));
          return;
        }
        stream.asked();
        const renewal = { stream, id: ID, behind: [] };
        this.#waiting.push(renewal);
        this.#unanswered.set(ID, renewal);
        this.#sendSoon();
      },
      onEnd: () => stream.ended(),
    };
  }

  /** etcd renews at once, so there a revoke never overtakes a renewal, whose client would take the lease for lost. */
  async whenAnswered(id: Id): Promise<void> {
    const renewal = this.#unanswered.get(id);
    if (renewal !== undefined) await new Promise<void>((resolve) => renewal.behind.push(resolve));
  }

  #sendSoon(): void {
    if (this.#isBusy || this.#waiting.length === 0) return;
    this.#isBusy = true;
    setImmediate(() => this.#send());
  }

  #send(): void {
    const member = this.#member;
    const taken = this.#waiting.splice(0, member.node.limits.operationsInTxn);
    // A client that has left may rely on the end of its lease.
    const batch = taken.filter(({ stream }) => !stream.call.isOver);
    const leases = [...new Set(batch.map(({ id }) => leaseNumberOf(id)))].filter((lease) => lease !== 0);
    const finish = (each: (renewal: Renewal) => void): void => {
      for (const renewal of batch) each(renewal);
      for (const renewal of taken) {
        if (this.#unanswered.get(renewal.id) === renewal) this.#unanswered.delete(renewal.id);
        for (const resolve of renewal.behind) resolve();
      }
      this.#isBusy = false;
      this.#sendSoon();
    };
    const fail = (status: Status): void => finish(({ stream }) => stream.call.fail(status));
    const answer = (ttlsMs: ReadonlyMap<number, number>): void => {
      const header = member.header();
      finish(({ id, stream }) =>
        stream.answer({ header, ID: id, TTL: Math.ceil((ttlsMs.get(leaseNumberOf(id)) ?? 0) / 1_000) }),
      );
    };
    if (leases.length === 0) {
      answer(new Map());
      return;
    }
    member.ownLink.as(member.node.auth.own).write({ kind: "leaseKeepAlive", leases }, 0, {
      done(result) {
        if (result.kind === "refused") fail(statusOfRefused(result));
        else if (result.kind === "leaseKeepAlive")
          answer(new Map(result.leases.map(({ lease, ttlMs }) => [lease, ttlMs])));
      },
      refused: (refusal) => fail(member.statusOf(refusal)),
    });
  }
}

class KeepAliveStream {
  readonly call: Call<LeaseKeepAliveResponse>;
  #unanswered = 0;
  #hasRoom = true;
  #isPaused = false;
  #hasEnded = false;

  constructor(call: Call<LeaseKeepAliveResponse>) {
    this.call = call;
    call.onDrain = () => {
      this.#hasRoom = true;
      this.#regulate();
    };
  }

  asked(): void {
    this.#unanswered += 1;
    this.#regulate();
  }

  answer(response: LeaseKeepAliveResponse): void {
    this.#unanswered -= 1;
    this.#hasRoom = this.call.send(response);
    this.#regulate();
  }

  /** The client sends no more. */
  ended(): void {
    this.#hasEnded = true;
    this.#regulate();
  }

  #regulate(): void {
    if (this.#hasEnded && this.#unanswered === 0) this.call.end();
    const mustPause = !this.#hasRoom || this.#unanswered >= UNANSWERED_MAX;
    if (mustPause === this.#isPaused) return;
    this.#isPaused = mustPause;
    if (mustPause) this.call.pause();
    else this.call.resume();
  }
}
