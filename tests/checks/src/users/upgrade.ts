import { deepStrictEqual } from "node:assert/strict";
import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { AS_DEPLOYED, planCluster } from "@raftkv/kit/cluster";
import { releasedBuild } from "@raftkv/compatibility/from-history";
import { RELEASES } from "@raftkv/compatibility/releases";
import { PutLoad } from "@raftkv/kit/harness/put-load";
import { APP, APP_KEYS, ROOT, TIMEOUT_MS, codeOf, enableAuth } from "./accounts.js";

const WRITERS = 8;
const PAUSE_MS = 200;

/** Upgrades a released cluster node by node and enables authentication, while clients with logins keep writing. */
export async function checkUpgrade(log: (line: string) => void): Promise<void> {
  const released = await releasedBuild(RELEASES[12]);
  const nodes = await planCluster({ ...AS_DEPLOYED, nodes: 3, env: LIGHT_NODES });
  const clients: Client[] = [];
  const writers: PutLoad[] = [];
  const another = async (login: object): Promise<Client> => {
    const client = await connect({ endpoints: nodes.endpoints, timeoutMs: TIMEOUT_MS, ...login });
    clients.push(client);
    return client;
  };
  const reach = async (what: string, holds: (writer: PutLoad, at: number) => boolean): Promise<void> => {
    const isOver = (): boolean => writers.every(holds) || writers.some(({ failure }) => failure !== null);
    await nodes.reach(what, async () => (isOver() ? true : null));
    for (const { failure } of writers) if (failure !== null) throw failure;
  };
  const goOn = (): Promise<void> => {
    const before = writers.map(({ acknowledged }) => acknowledged);
    return reach("all write", ({ acknowledged }, at) => acknowledged > (before[at] ?? 0) + 10);
  };
  try {
    for (const name of nodes.names) nodes.spawn(name, released.executable);
    await nodes.leader();
    const [root, stranger] = [await another(ROOT), await another({})];
    while (writers.length < WRITERS) {
      const prefix = `${APP_KEYS.prefix}${writers.length}/`;
      writers.push(new PutLoad([await another(APP)], { prefix }).watch().start(PAUSE_MS));
    }
    const lease = await (await another(APP)).lease({ ttlSeconds: 20 });
    for (const name of nodes.names) {
      await goOn();
      await nodes.stop(name);
      nodes.spawn(name);
      await nodes.ready(name);
    }
    await enableAuth(root);
    await goOn();
    await nodes.changeLeader();
    await goOn();
    deepStrictEqual(await stranger.get("app/0/00000000").catch(codeOf), "UNAUTHENTICATED");
    deepStrictEqual(lease.signal.aborted, false, "the lease was lost");
    await lease.revoke();
    for (const writer of writers) await writer.stop();
    for (const writer of writers) deepStrictEqual(await writer.faults(), []);
    const puts = writers.reduce((sum, writer) => sum + writer.acknowledged, 0);
    log(`${puts} puts of ${WRITERS} clients: none failed, each is there once and was watched once`);
  } finally {
    await Promise.all(clients.map((client) => client.close()));
    await nodes.close();
  }
}
