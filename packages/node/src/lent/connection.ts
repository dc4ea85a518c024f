import { NO_SESSION } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import { REQUEST_OVERHEAD_BYTES } from "@raftkv/protocol";
import type { Limits, Reply, WireRequest } from "@raftkv/protocol";
import { performance } from "@raftkv/protocol/timers";
import type { Authority } from "../auth/authority.js";
import type { Login } from "../auth/login.js";
import type { WriteAdmission } from "../client/admission.js";
import type { RequestScheduler } from "../client/scheduling/request-scheduler.js";
import { expiryOf } from "../client/time-left.js";
import { RequestCall, WriteCall, forwardedSize } from "../forward/call.js";
import type { Caller } from "../forward/call.js";
import type { Forwarder } from "../forward/forwarder.js";
import { ClientProposal } from "../group/writes/client-proposal.js";
import { entryBytes } from "../group/writes/entry-bodies.js";
import type { RequestRefusal } from "../group/writes/log-proposal.js";
import { unavailable } from "../group/writes/refusals.js";
import type { KeptAccount, KeptBytes } from "../pace/kept-bytes.js";
import type { Watches } from "../watch/watches.js";
import { ClientShare } from "./client-share.js";
import type { LentClient, LentOutlet, LentRead, LentWatches, WriteAnswer } from "./lent-node.js";
import { LentReads } from "./lent-reads.js";
import type { LentReadsOptions, Reader } from "./lent-reads.js";
import { WatchSet } from "./watch-set.js";

/** Unread answers that are everybody's right, however many clients do not read theirs. */
const UNREAD_BYTES_MIN = 256 * 1024;

export interface ConnectionOptions extends LentReadsOptions {
  readonly authority: Authority;
  readonly admission: WriteAdmission;
  readonly forwarder: Forwarder;
  readonly scheduler: RequestScheduler;
  readonly watches: Watches;
  readonly kept: KeptBytes;
  readonly limits: Limits;
  readonly requestTimeoutMs: number;
  readonly unreadBytesMax: number;
  /** So much is unread over the whole node that those who have a part in it get no more. */
  readonly isCrowded: () => boolean;
}

/** One client of another protocol. `LoggedIn` says whose its requests are. */
export class Connection implements Caller, Reader {
  closed = false;
  readonly #options: ConnectionOptions;
  readonly #client: LentClient;
  readonly #share: ClientShare;
  readonly #reads: LentReads;
  readonly #watchSets = new Set<WatchSet>();
  readonly #kept: KeptAccount;
  #watches = 0;

  constructor(options: ConnectionOptions, client: LentClient) {
    this.#options = options;
    this.#client = client;
    this.#kept = client.kept ?? options.kept.account();
    this.#share = new ClientShare(options.scheduler, (isFull) => client.onFull(isFull));
    this.#reads = new LentReads(options, this);
  }

  /** Half of what it may leave unread, as with the node's own clients. */
  get isBehind(): boolean {
    const { unsentBytes } = this.#client;
    const { isCrowded, unreadBytesMax } = this.#options;
    return unsentBytes * 2 > unreadBytesMax || (unsentBytes > UNREAD_BYTES_MIN && isCrowded());
  }

  write(command: Command, deadlineMs: number, answer: WriteAnswer, user: number): void {
    if (this.closed) return;
    const nowMs = performance.now();
    const expiresAtMs = expiryOf(deadlineMs, this.#options, nowMs);
    const call = new WriteCall(command, forwardedSize(command, user), {
      caller: this,
      user,
      expiresAtMs,
      answer,
    });
    if (this.#share.begins(call.bytes, nowMs)) this.#enter(call, nowMs);
    else this.#share.wait(call.bytes, () => this.#enter(call, nowMs));
  }

  read(read: LentRead): void {
    if (this.closed) return;
    const nowMs = performance.now();
    const expiresAtMs = expiryOf(read.deadlineMs, this.#options, nowMs);
    if (this.#share.begins(REQUEST_OVERHEAD_BYTES, nowMs)) this.#reads.serve(read, nowMs, expiresAtMs);
    else this.#share.wait(REQUEST_OVERHEAD_BYTES, () => this.#reads.serve(read, nowMs, expiresAtMs));
  }

  askLeader(request: WireRequest, onReply: (reply: Reply) => void, user: number): void {
    if (this.closed) return;
    const { forwarder, serving, whyNot } = this.#options;
    const nowMs = performance.now();
    const expiresAtMs = expiryOf(request[2], this.#options, nowMs);
    const call = new RequestCall(request, { caller: this, user, expiresAtMs, onReply });
    const begin = (): void => {
      if (serving() === null) call.fail(unavailable(whyNot()));
      else forwarder.add(call, this.#share.isLight);
    };
    if (this.#share.begins(REQUEST_OVERHEAD_BYTES, nowMs)) begin();
    else this.#share.wait(REQUEST_OVERHEAD_BYTES, begin);
  }

  watches(outlet: LentOutlet, login: Login): LentWatches {
    const { answered, authority, requestTimeoutMs, watches } = this.#options;
    const set = new WatchSet(
      {
        watches,
        answered,
        replay: () => answered.replay(performance.now() + requestTimeoutMs),
        login,
        kept: this.#kept,
        onDenied: (denial) => authority.audit.refused(login, denial),
        whyNoMore: () => this.#whyNoMoreWatches(),
        onCount: (change) => (this.#watches += change),
        onClosed: (closed) => this.#watchSets.delete(closed),
      },
      outlet,
    );
    this.#watchSets.add(set);
    if (this.closed) set.close();
    return set;
  }

  close(): void {
    if (this.closed) return;
    this.closed = true;
    this.#share.close();
    this.#reads.close();
    for (const set of this.#watchSets) set.close();
  }

  permitted(call: WriteCall): void {
    if (this.closed) call.fail(unavailable("the client has gone"));
    else this.#options.forwarder.add(call, this.#share.isLight);
  }

  ended(): void {
    this.#share.ended();
  }

  #enter(call: WriteCall, beganMs: number): void {
    const { admission, serving, timings, whyNot } = this.#options;
    if (serving() === null) {
      call.fail(unavailable(whyNot()));
      return;
    }
    admission.enter(
      new ClientProposal({
        bytes: entryBytes(call.bytes),
        command: call.command,
        envelope: NO_SESSION,
        requestId: 0,
        origin: call,
        expiresAtMs: call.expiresAtMs,
        budget: admission.budget,
        beganMs,
        took: timings.write,
      }),
    );
  }

  #whyNoMoreWatches(): RequestRefusal | null {
    const { watchesPerConnection: limit } = this.#options.limits;
    if (this.#watches < limit) return null;
    return { code: "TOO_LARGE", message: `${limit} watches are open on this connection`, limit };
  }
}
