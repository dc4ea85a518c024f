// Checks every revision of a queue's stored keys against C15 and C18. It shares no code with the queue.
import { setTimeout as pause } from "node:timers/promises";
import { RaftKvError } from "@raftkv/client";
import type { Client, KeyValue, WatchEvent } from "@raftkv/client";
import { CLAIMERS, CLAIMS, ENTRIES, PAUSE, PERMANENT, RESERVED_CLAIMS } from "./queue-worker.js";
import type { Stage } from "./workload.js";

const KEYS = { start: CLAIMS, end: `${ENTRIES}~` };

type Stored = Map<string, KeyValue<string>>;
type Header = [id: string | null, failed: number, attempts: number, backoffMs: number, error: string | null];

export async function observeClaims(load: Stage["load"], client: Client): Promise<void> {
  const { signal } = load;
  while (!load.isEnding) {
    try {
      const { entries, revision } = await client.getRange(KEYS, { signal });
      const stored: Stored = new Map(entries.map((kv) => [kv.key, kv]));
      const watch = client.watch(KEYS, { fromRevision: revision + 1, signal });
      for await (const events of watch.transactions()) checkRevision(events, stored);
    } catch (error) {
      if (error !== signal.reason && !(error instanceof RaftKvError)) throw error;
      await pause(100);
    }
  }
}

function checkRevision(events: readonly WatchEvent<string>[], stored: Stored): void {
  const changed = new Map(events.map(({ key, kv }) => [key, kv]));
  const claims = [...stored.values()].filter(({ key }) => isClaim(key));
  claims.sort((a, b) => a.createRevision - b.createRevision);
  const holderOf = ({ key, modRevision }: KeyValue<string>): string | undefined => {
    const line = `${key.slice(ENTRIES.length)} ${modRevision}`;
    return claims.find((claim) => claim.text().split("\n").includes(line))?.key;
  };
  for (const { key, kv, revision } of events) {
    const before = stored.get(key);
    if (before === undefined) continue;
    const fail = (what: string): never => {
      throw new Error(`revision ${revision} ${what}: ${key}`);
    };
    if (isClaim(key) && kv === null) {
      for (const line of before.text().split("\n")) {
        const entry = stored.get(ENTRIES + line.split(" ")[0]);
        if (entry !== undefined && !changed.has(entry.key) && holderOf(entry) === key)
          fail("deletes a claim that holds a job");
      }
    } else if (key.startsWith(ENTRIES)) {
      const holder = holderOf(before) ?? fail("ends an attempt that has no claim");
      const [id, failed, , , error] = headerOf(before);
      if (error === PERMANENT) fail("ends an attempt after a permanent error");
      const claimer = stored.get(CLAIMERS + holder.split("/").at(-2));
      if (claimer !== undefined) {
        if (kv?.text() === before.text()) continue;
        if (kv !== null) fail("takes a job from a live claim");
        const pausedAt = stored.get(PAUSE)?.createRevision ?? Infinity;
        if (pausedAt < (stored.get(holder)?.createRevision ?? 0))
          fail("ends an attempt that was claimed during the pause");
        continue;
      }
      // The holder is dead, so the job can only return or die, and its attempt counts.
      const name = id ?? key.slice(ENTRIES.length);
      const deadKey = ENTRIES.replace(/due\/$/, "dead/") + name;
      const later = [...changed.values()].find(
        (one) => one?.key.startsWith(ENTRIES) === true && headerOf(one)[0] === name,
      );
      const after = kv ?? changed.get(deadKey) ?? later ?? fail("ends an attempt that has no claim any more");
      if (headerOf(after)[1] !== failed + 1) fail("does not count the attempt of a dead worker");
    }
  }
  for (const [key, kv] of changed) {
    if (kv === null) stored.delete(key);
    else stored.set(key, kv);
  }
}

function isClaim(key: string): boolean {
  return key.startsWith(CLAIMS) || key.startsWith(RESERVED_CLAIMS);
}

function headerOf(kv: KeyValue): Header {
  return JSON.parse(kv.text().split("\n")[0] ?? "") as Header;
}
