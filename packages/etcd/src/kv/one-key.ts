/** The fast paths for a single-key put and get, the most common calls. Each uses one object and no promise. */
import type { CommandResult } from "@raftkv/fsm";
import type { KeyValue as Entry } from "@raftkv/store";
import type { ServiceData, Read, RequestRefusal, WriteAnswer } from "@raftkv/node";
import { singleKey } from "@raftkv/base";
import type { KeyRange } from "@raftkv/protocol";
import { statusOfRefused } from "../wire/errors.js";
import type { LocalMember } from "../api/local-member.js";
import type { Call } from "../calls/call.js";
import { LeaseIds } from "../api/lease-ids.js";
import { KeyValue, RangeResponse, encode } from "../wire/index.js";
import type { PutResponse, RangeRequest } from "../wire/index.js";
import { TAG } from "./encode-list.js";
import { toKeyValue } from "./keys.js";
import { field } from "./large-answers.js";
import { boundsOf, clamped, hasBounds, isWithin } from "./selection.js";

/** A value of this size is sent from the store's own buffer. */
const UNCOPIED_BYTES_MIN = 32 * 1024;

export class PutAnswer implements WriteAnswer {
  readonly #member: LocalMember;
  readonly #call: Call<PutResponse>;

  constructor(member: LocalMember, call: Call<PutResponse>) {
    this.#member = member;
    this.#call = call;
  }

  done(result: CommandResult): void {
    if (result.kind === "put") this.#call.reply({ header: this.#member.header(result.revision) });
    else if (result.kind === "refused") this.#call.fail(statusOfRefused(result));
  }

  refused(refusal: RequestRefusal): void {
    this.#call.fail(this.#member.statusOf(refusal));
  }
}

export class KeyRead implements Read<Entry | null> {
  readonly linearizable: boolean;
  readonly deadlineMs = 0;
  readonly isLarge = false;
  readonly #member: LocalMember;
  readonly #request: RangeRequest;
  readonly #call: Call<RangeResponse>;
  #revision = 0;

  constructor(member: LocalMember, request: RangeRequest, call: Call<RangeResponse>) {
    this.linearizable = !request.serializable;
    this.#member = member;
    this.#request = request;
    this.#call = call;
  }

  /** A getter, so that the range is allocated only when authentication is on. */
  get needs(): KeyRange {
    return singleKey(this.#request.key);
  }

  run({ store }: ServiceData): Entry | null {
    const { key, revision } = this.#request;
    this.#revision = store.revision;
    return store.view(key, revision > 0 ? store.unlessSkipped(clamped(revision)) : undefined);
  }

  /**
   * Replies, and returns the reply's approximate size. The "bounds" are the request's filters on revisions. As in etcd,
   * `count` includes a key that they filter out (E1).
   */
  send(entry: Entry | null): number {
    const request = this.#request;
    const call = this.#call;
    if (call.isOver) return 0;
    const header = this.#member.header(this.#revision);
    if (entry === null || request.count_only || (hasBounds(request) && !isWithin(entry, boundsOf(request)))) {
      call.reply({ header, count: entry === null ? 0 : 1 });
      return 0;
    }
    const isLarge = entry.value.length >= UNCOPIED_BYTES_MIN && !request.keys_only;
    const kv = toKeyValue(entry, new LeaseIds(this.#member), isLarge || request.keys_only);
    if (isLarge) {
      const pieces = field(TAG.kvs, [encode(KeyValue, kv), ...field(TAG.value, [entry.value])]);
      call.replyInPieces([encode(RangeResponse, { header, count: 1 }), ...pieces]);
    } else call.reply({ header, kvs: [kv], count: 1 });
    return entry.value.length;
  }

  refused(refusal: RequestRefusal): void {
    if (this.#member.retryReadLater(this.#call, refusal, this)) return;
    this.#call.fail(this.#member.statusOf(refusal));
  }
}
