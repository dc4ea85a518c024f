// A node's real `Watches` and `NativeWatches`, between a fake store and fake client connections.
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect } from "chai";
import { Op } from "@raftkv/protocol";
import type { KeyRange, WatchRequest } from "@raftkv/protocol";
import { NativeWatches } from "../../dist/native/watches.js";
import { Watches } from "../../dist/service/watch/watches.js";
import { ScriptedOutlet, ScriptedStore, nameOf } from "./watched-store.js";
import type { Write } from "./watched-store.js";

export const UNSENT_BYTES_MAX = 300_000;
export const PROGRESS_MS = 1_000;
export const CANCEL_REQUEST_ID = 99;

export class WatchHost {
  store = new ScriptedStore();
  isStoreAvailable = true;
  /** The connection that the methods use unless they are given another. */
  readonly client = new ScriptedOutlet();
  readonly watches: Watches;
  readonly #native: NativeWatches;

  constructor(onFailed: (error: unknown) => void, allUnsentBytesMax = Infinity) {
    this.watches = new Watches({
      users: () => null,
      onDenied: () => undefined,
      unsentBytesMax: UNSENT_BYTES_MAX,
      allUnsentBytesMax,
      progressMs: PROGRESS_MS,
      silenceMs: 30_000,
      store: () => (this.isStoreAvailable ? this.store : null),
      whyNot: () => null,
      onFailed,
    });
    this.#native = new NativeWatches({
      watches: this.watches,
      limits: { watchesPerConnection: 100 },
      replay: () => null,
      requestTimeoutMs: 1,
      authority: { catchUp: async () => null, isConfirmed: true },
      onFailed,
    });
    this.watches.applied();
  }

  /** Opens a watch, with a request whose id is `watchId` too. */
  open(watchId: number, range: KeyRange, options: Partial<WatchRequest> = {}, client = this.client): void {
    const head = { op: Op.watch, requestId: watchId, deadlineMs: 0 } as const;
    const defaults = { fromRevision: 0, wantPrevious: false, noPut: false, noDelete: false, progress: false };
    this.#native.serve({ ...head, watchId, range, ...defaults, ...options }, client);
  }

  cancel(watchId: number): void {
    const request = { op: Op.watchCancel, requestId: CANCEL_REQUEST_ID, deadlineMs: 0, watchId };
    this.#native.serve(request, this.client);
  }

  /** Applies and publishes one revision per argument, all in one batch. */
  write(...transactions: readonly Write[][]): void {
    this.store.apply(transactions);
    this.publish();
  }

  publish(): void {
    this.store.tell();
    this.watches.applied();
  }

  async untilAllLive(): Promise<void> {
    for (let turn = 0; this.watches.behind > 0; turn += 1) {
      expect(turn, "turns until all are live").to.be.below(5_000);
      this.watches.tick(0);
      await nextTurn();
    }
  }

  /** Describes a watch's events as "revision kind key". */
  seenBy(watchId: number, client = this.client): string[] {
    return client.events(watchId).map((event) => `${event.modRevision} ${event.kind} ${nameOf(event)}`);
  }
}
