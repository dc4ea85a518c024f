import { deepStrictEqual, ok } from "node:assert/strict";
import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { APP, APP_KEYS, ROOT, TIMEOUT_MS, codeOf, enableAuth } from "./accounts.js";

const CLIENTS = 64;
/** Each client has at least this many writes acknowledged before the revocation, and this many rejected after it. */
const WRITES = 5;
const KILLS = ["no leader is killed", "the leader is killed at the change", "the leader is killed behind it"];

/** A client that puts new keys and watches them, until `WRITES` of its puts have failed. */
class Member {
  readonly acknowledged: string[] = [];
  readonly watched: number[] = [];
  readonly writing: Promise<void>;
  /** Resolves with the error code that ended the watch. */
  readonly watching: Promise<string>;
  readonly prefix: string;
  failure: string | null = null;

  constructor(client: Client, prefix: string, fromRevision: number) {
    this.prefix = prefix;
    this.writing = this.#write(client);
    this.watching = this.#watch(client, fromRevision).then(() => "no error", codeOf);
  }

  async #write(client: Client): Promise<void> {
    for (let at = 0, refused = 0; refused < WRITES && this.acknowledged.length < 100_000; at += 1) {
      const key = `${this.prefix}${at}`;
      const code = await client.put(key, "").then(() => null, codeOf);
      if (code === null) this.acknowledged.push(key);
      else refused += 1;
      // A write that was in flight at the killed leader has an unknown outcome.
      if (code !== null && code !== "PERMISSION_DENIED" && code !== "OUTCOME_UNKNOWN") this.failure ??= code;
    }
  }

  async #watch(client: Client, fromRevision: number): Promise<void> {
    const signal = AbortSignal.timeout(TIMEOUT_MS);
    for await (const { revision } of client.watch({ prefix: this.prefix }, { fromRevision, signal }))
      this.watched.push(revision);
  }
}

async function round(
  nodes: NodeProcesses,
  root: Client,
  clients: readonly Client[],
  at: number,
): Promise<string> {
  const prefix = `${APP_KEYS.prefix}${at}/`;
  await root.auth.allow("app", "readwrite", APP_KEYS);
  const start = await root.put("mark", "");
  const members = clients.map((client, place) => new Member(client, `${prefix}${place}/`, start.revision));
  await nodes.reach("all write and watch", async () =>
    members.every(({ watched }) => watched.length >= WRITES) ? true : null,
  );
  const { name: leader } = await nodes.leader();
  const denying = root.auth.deny("app", APP_KEYS);
  if (at === 1) await new Promise(setImmediate).then(() => nodes.kill(leader));
  await denying;
  const marking = root.put("mark", "");
  if (at === 2) await nodes.kill(leader);
  const { revision: mark } = await marking;
  // Any watch that is still open would receive this event.
  await Promise.all(members.map((member) => root.put(`${member.prefix}by-root`, "")));
  await Promise.all(members.map(({ writing }) => writing));
  const { entries } = await root.getRange({ prefix });
  const late = entries.filter(({ key, modRevision }) => modRevision > mark && !key.endsWith("by-root"));
  deepStrictEqual(
    late.map(({ key }) => key),
    [],
    "writes took effect behind the change",
  );
  const stored = new Set(entries.map(({ key }) => key));
  for (const { acknowledged, failure, watched, watching } of members) {
    deepStrictEqual([failure, await watching], [null, "PERMISSION_DENIED"]);
    ok(
      watched.every((revision) => revision < mark),
      "a watch got an event from behind the change",
    );
    ok(
      acknowledged.every((key) => stored.has(key)),
      "an acknowledged write is missing",
    );
  }
  await nodes.start();
  await nodes.ready(leader);
  return `${KILLS[at]}: ${entries.length - CLIENTS} writes before the change, no write and no event behind it`;
}

/** Revokes a permission while clients write and watch. */
export async function checkRevoke(log: (line: string) => void): Promise<void> {
  const nodes = await startCluster({
    ...AS_DEPLOYED,
    nodes: 3,
    env: { ...LIGHT_NODES, RAFTKV_PASSWORD_COST: "4" },
  });
  const options = { endpoints: nodes.endpoints, timeoutMs: TIMEOUT_MS };
  const clients: Client[] = [];
  try {
    const root = await connect({ ...options, ...ROOT });
    clients.push(root);
    await enableAuth(root);
    while (clients.length <= CLIENTS) clients.push(await connect({ ...options, ...APP }));
    for (const at of KILLS.keys()) log(await round(nodes, root, clients.slice(1), at));
  } finally {
    await Promise.all(clients.map((client) => client.close()));
    await nodes.close();
  }
}
