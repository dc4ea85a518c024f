import { ok } from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import { ROOT, codeOf } from "../users/accounts.js";
import type { Damage, Order } from "./culprit.js";

type Accident = Order["accident"];

export interface Scale {
  readonly nodes: number;
  /** The variables that lower the nodes' limits. */
  readonly env: Readonly<Record<string, string>>;
  /** The other team does at least this many rounds of its work during each accident, for at least `roundsMs`. */
  readonly rounds: number;
  readonly roundsMs: number;
  readonly tableKeys: number;
  readonly judgesTime: boolean;
}

export const FULL: Scale = {
  nodes: 3,
  env: {},
  rounds: 50,
  roundsMs: 8_000,
  tableKeys: 20_000,
  judgesTime: true,
};
export const SHORT: Scale = {
  nodes: 1,
  env: {
    RAFTKV_MAX_LEASES: "300",
    RAFTKV_MAX_STREAMS: "100",
    RAFTKV_MAX_CONNECTIONS: "60",
    RAFTKV_MAX_CONNECTION_WATCHES: "200",
  },
  rounds: 3,
  roundsMs: 0,
  tableKeys: 500,
  judgesTime: false,
};

const LEAKS = ["leases", "connections", "watches", "streams"] as const;
const FLOODS = ["keys", "values", "polls"] as const;
const FLOOD_STEPS = 8;
const QUOTA = {
  connections: 20,
  watches: 50,
  leases: 50,
  streams: 20,
  requestsPerSecond: 20,
  bytesPerSecond: 1 << 20,
};
const SLOWDOWN_MAX = 2;
/** Real clients pause between their requests. Even a flood without a quota may slow them only by `PAUSING_SLOWDOWN_MAX`. */
const PAUSES_MS = [20, 100, 1_000];
const PAUSING_SLOWDOWN_MAX = 3;

function median(times: readonly number[]): number {
  return times.toSorted((one, other) => one - other)[times.length >> 1] ?? 0;
}

async function addTeams(root: Client): Promise<void> {
  await root.auth.addUser(ROOT.user, ROOT.password);
  await root.auth.grant(ROOT.user, "root");
  for (const team of ["reports", "shop"]) {
    await root.auth.addUser(team, ROOT.password);
    await root.auth.addRole(team);
    await root.auth.allow(team, "readwrite", { prefix: `${team}/` });
    await root.auth.grant(team, team);
  }
  await root.auth.enable();
}

/** Two new instances of the other team use locks, registrations and puts. Returns the median time of each, in ms. */
async function work(login: Order["login"], scale: Scale): Promise<Record<string, number>> {
  const [one, other] = [await connect(login), await connect(login)];
  const uses = {
    // One of the two has to wait, which takes a watch.
    lock: () => Promise.all([one, other].map((client) => client.withLock("shop/lock", async () => {}))),
    registration: async () => (await one.register("shop/instances/1", "10.0.0.7")).close(),
    put: () => one.put("shop/order", "paid"),
  };
  const times = new Map(Object.keys(uses).map((name) => [name, [] as number[]]));
  try {
    const endMs = performance.now() + scale.roundsMs;
    for (let round = 0; round < scale.rounds || performance.now() < endMs; round += 1)
      for (const [name, use] of Object.entries(uses)) {
        const beganMs = performance.now();
        await use();
        times.get(name)?.push(performance.now() - beganMs);
      }
    await one.stream("shop/events").create();
    await one.stream("shop/events").delete();
  } finally {
    await Promise.all([one.close(), other.close()]);
  }
  return Object.fromEntries([...times].map(([name, list]) => [name, median(list)]));
}

/** Returns the median time of a put after each of `PAUSES_MS`. */
async function pausingPuts(login: Order["login"], scale: Scale): Promise<number[]> {
  const client = await connect(login);
  const medians = [];
  try {
    for (const pauseMs of PAUSES_MS) {
      const times = [];
      for (const endMs = performance.now() + scale.roundsMs; performance.now() < endMs;) {
        await sleep(pauseMs);
        const beganMs = performance.now();
        await client.put("shop/order", "paid");
        times.push(performance.now() - beganMs);
      }
      medians.push(median(times));
    }
  } finally {
    await client.close();
  }
  return medians;
}

async function cleanUp(root: Client): Promise<void> {
  const leases = (await root.leases()).values();
  const revoke = async (): Promise<void> => {
    for (const { lease } of leases)
      await root.revokeLease(lease).catch((error) => ok(codeOf(error) === "LEASE_NOT_FOUND", error));
  };
  await Promise.all(Array.from({ length: 256 }, revoke));
  const deletions = [];
  for await (const { name } of root.streams({ prefix: "reports/" }))
    deletions.push(root.stream(name).delete());
  await Promise.all(deletions);
}

/** Has one team commit each accident, first with quotas and then without. Returns what has gone wrong. */
export async function runAccidents(scale: Scale, log: (line: string) => void): Promise<string[]> {
  const nodes = await startCluster({
    ...AS_DEPLOYED,
    nodes: scale.nodes,
    env: { RAFTKV_PASSWORD_COST: "4", ...scale.env },
  });
  const as = (user: string) => ({ endpoints: nodes.endpoints, user, password: ROOT.password });
  const culprit = fork(new URL("culprit.js", import.meta.url), { execArgv: [] });
  const died = once(culprit, "exit").then(() => Promise.reject(new Error("the culprit's process has ended")));
  died.catch(() => null);
  const tell = async (message: Order | "stop"): Promise<unknown> => {
    culprit.send(message);
    return (await Promise.race([once(culprit, "message"), died]))[0];
  };
  const root = await connect({ ...as("root"), timeoutMs: PATIENCE_MS });
  const faults: string[] = [];
  let quiet: Record<string, number> | null = null;
  let quietPausing: number[] = [];

  async function judgePausing(title: string): Promise<void> {
    for (const [at, ms] of (await pausingPuts(as("shop"), scale)).entries()) {
      const ratio = ms / (quietPausing[at] ?? 0);
      const line = `${title}: a put every ${PAUSES_MS[at]} ms took ${ratio.toFixed(1)} times as long`;
      if (ratio > PAUSING_SLOWDOWN_MAX) faults.push(line);
      else log(line);
    }
  }

  async function tryAccident(accident: Accident, hasQuotas: boolean): Promise<void> {
    const title = `${accident} ${hasQuotas ? "with" : "without"} quotas`;
    const isLeak = LEAKS.some((leak) => leak === accident);
    await cleanUp(root);
    if (scale.judgesTime && hasQuotas) quiet = await work(as("shop"), scale);
    const steps = isLeak ? Number.MAX_SAFE_INTEGER : FLOOD_STEPS;
    const damage = (await tell({ accident, login: as("reports"), steps })) as Damage;
    if (isLeak && (damage.refusal === "QUOTA_EXCEEDED") !== hasQuotas)
      faults.push(`${title}: the leak ended with ${damage.refusal}`);
    if (isLeak && hasQuotas && damage.steps > QUOTA[accident as (typeof LEAKS)[number]] * scale.nodes)
      faults.push(`${title}: ${damage.steps} were leaked`);
    try {
      const medians = await work(as("shop"), scale);
      if (scale.judgesTime && !isLeak && !hasQuotas) await judgePausing(title);
      const operator = await connect(as("root"));
      await operator.put("operator", "was here");
      await operator.close();
      const ratios = Object.entries(medians).map(
        ([use, ms]) => [use, ms, ms / (quiet?.[use] ?? ms)] as const,
      );
      const times = ratios.map(
        ([use, ms, ratio]) => `${use} ${ms.toFixed(1)} ms (${ratio.toFixed(1)} times)`,
      );
      const leaked = isLeak ? `${damage.steps} leaked, then ${damage.refusal}; ` : "";
      log(
        `${title}: ${leaked}no request failed, and root got in${scale.judgesTime ? `; ${times.join(", ")}` : ""}`,
      );
      for (const [use, , ratio] of ratios)
        if (hasQuotas && ratio > SLOWDOWN_MAX)
          faults.push(`${title}: a ${use} took ${ratio.toFixed(1)} times as long`);
    } catch (error) {
      faults.push(`${title}: ${codeOf(error)}: ${(error as Error).message}`);
    }
    await tell("stop");
  }

  try {
    await addTeams(root);
    await Promise.all(
      Array.from({ length: scale.tableKeys }, (_, at) => root.put(`reports/table/${at}`, "v".repeat(100))),
    );
    if (scale.judgesTime) quietPausing = await pausingPuts(as("shop"), scale);
    // The quotas come first, so that no aftermath of an unbounded accident slows the quiet cluster. Where only
    // counts are judged, a rate would just make each leak take longer.
    await root.quotas.set(
      { user: "reports" },
      { ...QUOTA, requestsPerSecond: scale.judgesTime ? QUOTA.requestsPerSecond : null },
    );
    for (const accident of LEAKS) await tryAccident(accident, true);
    await root.quotas.set({ user: "reports" }, QUOTA);
    await root.quotas.set({ prefix: "reports/" }, { bytes: "1GiB" });
    for (const accident of FLOODS) await tryAccident(accident, true);
    await root.quotas.remove({ user: "reports" });
    await root.quotas.remove({ prefix: "reports/" });
    for (const accident of [...FLOODS, ...LEAKS]) await tryAccident(accident, false);
    return faults;
  } finally {
    culprit.kill();
    await root.close();
    await nodes.close();
  }
}
