import type { Client, KeyValue } from "@raftkv/client";
import { PATIENCE_MS } from "@raftkv/kit";
import { statusOf } from "../asking.js";

const EVERYTHING = { prefix: new Uint8Array() };

/** A cluster's contents as clients see them, in a JSON-safe form. Bytes are hex-encoded. */
export interface Contents {
  readonly revision: number;
  /** The oldest revision that can be read. */
  readonly floor: number;
  readonly logFormat: number | null;
  /** Key, value, create revision, modify revision, version and lease of every key. */
  readonly keys: readonly string[];
  /** The node's hash of all keys, at several revisions from the floor to the latest. */
  readonly hashes: Readonly<Record<string, string | null>>;
  /** Every change after the floor, as reported by a watch. */
  readonly changes: readonly string[];
  /** The time and author of the last thousand changes. Releases before 0.4.0 have none. */
  readonly stamps?: readonly string[];
  readonly leases: readonly string[];
  readonly catalog: readonly string[];
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

function lineOf(kv: KeyValue<Uint8Array>): string {
  return `${hex(kv.key)} ${hex(kv.value)} ${kv.createRevision} ${kv.modRevision} ${kv.version} ${kv.lease}`;
}

/** Reads the whole contents. There must be no concurrent writer, and the latest revision must have changed a key. */
export async function readContents(client: Client, endpoint: string): Promise<Contents> {
  const { revision, entries } = await client.getRange(EVERYTHING);
  const floor = await floorOf(client, revision);
  const hashes: Record<string, string | null> = {};
  for (const part of [0, 0.25, 0.5, 0.75, 1]) {
    const at = floor + Math.round((revision - floor) * part);
    hashes[at] = (await statusOf(endpoint, `?hash=true&revision=${at}`)).hash;
  }
  const leases: string[] = [];
  for (const { lease, ttlMs } of await client.leases()) {
    leases.push(`${lease} ${ttlMs} ${(await client.leaseStatus(lease)).keys.map(hex).join(" ")}`);
  }
  const { version, routes } = await client.catalog();
  const catalog = routes.map(({ routeId, start, end, groupId }) => {
    return `${version} ${routeId} ${hex(start)} ${end === null ? "none" : hex(end)} ${groupId}`;
  });
  const changes = await changesOf(client, { floor, revision });
  const { logFormat } = await statusOf(endpoint);
  const contents = {
    revision,
    floor,
    logFormat,
    keys: entries.map(lineOf),
    hashes,
    changes,
    leases,
    catalog,
  };
  if ((logFormat ?? 0) < 8) return contents;
  const past = await client.history(EVERYTHING, { limit: 1_000 });
  const stamps = past.entries.map((entry) => JSON.stringify([entry.revision, entry.time, entry.author]));
  return { ...contents, stamps };
}

/** Finds the oldest readable revision by binary search. */
async function floorOf(client: Client, revision: number): Promise<number> {
  let [low, high] = [1, revision];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    try {
      await client.get("", { revision: middle });
      high = middle;
    } catch (error) {
      if ((error as { code?: string }).code !== "COMPACTED") throw error;
      low = middle + 1;
    }
  }
  return low;
}

async function changesOf(
  client: Client,
  { floor, revision }: Pick<Contents, "floor" | "revision">,
): Promise<string[]> {
  const changes: string[] = [];
  const signal = AbortSignal.timeout(PATIENCE_MS);
  for await (const event of client.watch(EVERYTHING, { fromRevision: floor + 1, signal })) {
    changes.push(
      `${event.revision} ${event.kind} ${event.kind === "put" ? lineOf(event.kv) : hex(event.key)}`,
    );
    if (event.revision === revision) break;
  }
  return changes;
}
