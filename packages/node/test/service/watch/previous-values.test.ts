import { closeWithTest, until } from "@raftkv/kit";
import { Store } from "@raftkv/store";
import type { MutationBatch } from "@raftkv/store";
import { expect } from "chai";
import { eventBytes } from "../../../dist/service/watch/change-events.js";
import { Watches } from "../../../dist/service/watch/watches.js";
import type { WatchEvent } from "../../../dist/service/service.js";
import { testDirectory } from "../../support/test-directory.js";
import { formWith, watchWith } from "../../support/watch-values.js";

const MIB = 1024 * 1024;

interface Scene {
  readonly isLive: boolean;
  readonly watchCount: number;
}

/** Deletes 16 MiB under watches that read at once. Returns their keys, and the most that one turn has sent. */
async function watchedDeletion(names: readonly string[], { isLive, watchCount }: Scene) {
  const store = closeWithTest(await Store.open(testDirectory()));
  store.attachGroup({ metadata: () => new Map() });
  const watches = new Watches({
    unsentBytesMax: MIB,
    progressMs: 1_000,
    store: () => store,
    users: () => null,
    whyNot: () => null,
    onDenied() {},
    onFailed: (error) => expect.fail(String(error)),
  });
  async function apply(index: number, change: (batch: MutationBatch, key: Buffer) => void): Promise<void> {
    const batch = store.beginBatch();
    batch.beginEntry(index, 1);
    for (const name of names) change(batch, Buffer.from(name));
    await store.applyMutationsRaft(batch);
    watches.applied();
  }
  const turnBytes = { now: 0, most: 0 };
  const seen = Array.from({ length: watchCount }, (): string[] => []);
  const sinks: { unsentBytes: number }[] = [];
  function open(keys: string[]): void {
    const sink = { unsentBytes: 0 };
    sinks.push(sink);
    const form = formWith({
      eventOf: (change, events) => events.decoded(change, true),
      bytesOf: (event) => eventBytes(event as WatchEvent),
      tell(events) {
        // A replaying watch waits once, so that it goes on from the kept revision.
        if (!isLive && keys.length === 0) sink.unsentBytes = 2 * MIB;
        if (turnBytes.now === 0) setImmediate(() => (turnBytes.now = 0));
        for (const { previous } of events as WatchEvent[]) {
          keys.push(String(Buffer.from(previous?.key ?? [])));
          turnBytes.now += previous?.value.length ?? 0;
        }
        turnBytes.most = Math.max(turnBytes.most, turnBytes.now);
      },
    });
    watches.begin(watchWith({ fromRevision: 2, wantPrevious: true }), sink, form);
  }
  await apply(1, (batch, key) => batch.put(key, Buffer.alloc(Math.floor((16 * MIB) / names.length))));
  if (isLive) seen.forEach(open);
  await apply(2, (batch, key) => batch.delete(key));
  if (!isLive) seen.forEach(open);
  await until("the watches have caught up", () => {
    for (const sink of sinks) sink.unsentBytes = 0;
    watches.tick(0);
    return watches.behind === 0;
  });
  return { seen, mostBytes: turnBytes.most };
}

describe("the previous values of a large deletion (F6, C5, C7)", () => {
  // A revision of over 1,024 changes is kept in memory, and each pass takes only a part of it.
  for (const { count, watchCount } of [
    { count: 16, watchCount: 8 },
    { count: 3_072, watchCount: 2 },
  ])
    for (const isLive of [true, false])
      it(`of ${count} keys reach ${isLive ? "live" : "replaying"} watches whole, a few MiB in a turn @ci`, async () => {
        const names = Array.from({ length: count }, (_, at) => `k${String(at).padStart(4, "0")}`);
        const { mostBytes, seen } = await watchedDeletion(names, { isLive, watchCount });
        expect(seen).to.deep.equal(Array.from({ length: watchCount }, () => names));
        expect(mostBytes).to.be.below(6 * MIB);
      });
});
