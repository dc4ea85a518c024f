// Root changes users, roles and passwords while restricted users read, write and watch at every node (A2 to A5).
import { connect } from "@raftkv/client";
import type { Client, ConnectOptions } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { pause } from "@raftkv/kit/sim";
import { TIMEOUT_MS } from "@raftkv/jepsen-lite/run/load";
import { judgement } from "@raftkv/jepsen-lite/run/workloads/workload";
import type { Stage, Workload } from "../workload.js";
import {
  PREFIX,
  USERS,
  addUser,
  allows,
  described,
  drawChange,
  drawFirstChanges,
  drawSpan,
  grant,
  listed,
  turn,
} from "./model.js";
import type { Account } from "./model.js";
import { Oracle } from "./oracle.js";
import type { Request } from "./oracle.js";
import { attachment, drawInnerKey, drawLeaseRequest, drawRequest, drawWrite, watchOf } from "./requests.js";

const NAME = "users";
const ROOT = { user: "root", password: "of-root" };
/** Root's changes outwait all faults. */
const PATIENT = { timeoutMs: 180_000, sessionTtlMs: 600_000 };
const REQUESTS_OF_CLIENT = [5, 40] as const;
const LEASE_SECONDS = 3;

interface Scene extends Stage {
  readonly oracle: Oracle;
  readonly root: Client;
}

export const users: Workload = {
  name: NAME,
  login: ROOT,
  faults: ["lag", "lane", "kill", "lost-replies"],
  async start(stage) {
    const { cluster, load, pauseMs, random } = stage;
    const oracle = new Oracle((text) => cluster.world.tell(NAME, text));
    const { auth } = await load.client(PATIENT);
    for (const change of [
      addUser(ROOT.user, ROOT.password),
      grant(ROOT.user, "root"),
      ...[true, false, true].map(turn),
    ])
      await oracle.change(auth, change);
    for (const change of drawFirstChanges(random)) await oracle.change(auth, change);
    const scene = { ...stage, oracle, root: await load.client() };

    load.loop(random, pauseMs / 2, async () => {
      await oracle.change(auth, drawChange(oracle.state, random, `p${oracle.state.authRevision}`));
      if (random.chance(0.1)) await compareListing(oracle, auth);
    });
    write(scene, random.fork());
    // Root's watch sees every write that takes effect, whatever its sender was told.
    const everything = { name: PREFIX, keys: { prefix: PREFIX }, cells: [] };
    load.alongside(
      async () => void (await attempt(scene, ROOT, watchOf(scene.root, everything, 0, load.signal))),
    );
    for (const at of [...load.endpoints.keys(), null]) {
      const own = random.fork();
      load.loop(own, pauseMs / 4, () => live(scene, own, at));
    }
  },
  judge(history) {
    const count = (value: boolean): number =>
      history.filter((one) => one.op === "read" && one.value === value).length;
    return judgement(history, true, `${count(true)} authorized, ${count(false)} denied`, [], []);
  },
};

async function compareListing(oracle: Oracle, auth: Client["auth"]): Promise<void> {
  const [found, expected] = [(await listed(auth)).join("; "), described(oracle.state).join("; ")];
  const user = await auth.whoami();
  if (user !== ROOT.user) throw new Error(`root is told that it is ${user}`);
  if (found !== expected) throw new Error(`the cluster lists "${found}" instead of "${expected}"`);
}

/** Returns whether the request was authorized, or null if it has no verdict. Root's requests do not count as progress. */
async function attempt({ load, oracle }: Scene, account: Account, request: Request): Promise<boolean | null> {
  const name = account === ROOT ? `${NAME}/root` : NAME;
  const answer = await load.ask(name, load.newProcess(), { op: "read", key: request.what }, async () => ({
    value: await oracle.attempt(account, request),
  }));
  return answer?.value ?? null;
}

/** Root's writes give the watches events, and date those events against the changes of permissions. */
function write(scene: Scene, random: Random): void {
  scene.load.loop(random, scene.pauseMs / 2, async () => {
    await attempt(scene, ROOT, drawWrite(scene.root, random));
  });
}

/** Runs one client from `connect` to `close`. The client knows only the node at position `at`, or all nodes. */
async function live(scene: Scene, random: Random, at: number | null): Promise<void> {
  const { load, oracle, pauseMs } = scene;
  const [account, login] = drawAccount(oracle, random);
  const endpoints = load.endpoints.filter((_, place, all) => at === null || place === at % all.length);
  const options = { endpoints, timeoutMs: TIMEOUT_MS, sessions: random.chance(0.9), ...login };
  const opened: Client[] = [];
  const send = async (): Promise<unknown> => opened.push(await connect(options));
  await attempt(scene, account, { what: "connect", need: {}, stale: "verdict", send });
  if (opened[0] === undefined) return;
  const client = load.deadlines.watch(opened[0], TIMEOUT_MS);
  const over = new AbortController();
  load.alongside(() => watch(scene, random.fork(), client, account, over.signal));
  let request = drawRequest(client, random);
  for (let left = random.between(...REQUESTS_OF_CLIENT); left > 0 && !load.isEnding; left -= 1) {
    // A request that has just been authorized is the most likely one to meet a revocation.
    const isAuthorized = await attempt(scene, account, request);
    if (isAuthorized !== true || random.chance(0.6)) request = drawRequest(client, random);
    if (random.chance(0.05)) await useLease(scene, random, client, account);
    // A client without a login gives up sooner.
    if (!allows(oracle.state, account, {})) left -= 4;
    await pause(random.below(pauseMs / 2));
  }
  over.abort();
  await client.close();
}

function drawAccount(oracle: Oracle, random: Random): [Account, Partial<ConnectOptions>] {
  const user = random.pick(USERS);
  const newest = (): string => oracle.state.users.get(user)?.password ?? "none";
  if (random.chance(0.05)) return [{ user: null, password: null }, {}];
  if (random.chance(0.3))
    return [
      { user, password: null },
      { user, password: newest },
    ];
  const account = { user, password: newest() };
  return [account, account];
}

/** Keeps one watch open, and mostly one that the user may have. */
async function watch(
  scene: Scene,
  random: Random,
  client: Client,
  account: Account,
  over: AbortSignal,
): Promise<void> {
  while (!over.aborted) {
    const spans = [drawSpan(random), drawSpan(random), drawSpan(random)];
    const span =
      spans.find(({ cells }) => allows(scene.oracle.state, account, { read: cells })) ?? drawSpan(random);
    await attempt(scene, account, watchOf(client, span, random.chance(0.8) ? 0 : 1, over));
    await pause(random.below(2 * scene.pauseMs), { signal: over }).catch(() => undefined);
  }
}

/** Root and the user take turns with a new lease, until an outcome is unknown and with it the lease's keys. */
async function useLease(scene: Scene, random: Random, client: Client, account: Account): Promise<void> {
  const cells: number[] = [];
  let lease = 0;
  const send = async (): Promise<void> => {
    const granted = await client.lease({ ttlSeconds: LEASE_SECONDS });
    granted.stop();
    lease = granted.id;
  };
  if ((await attempt(scene, account, { what: "grant a lease", need: {}, send })) !== true) return;
  for (let step = 0; step < 3; step += 1) {
    const inner = drawInnerKey(random, `lease-${lease}-${step}`);
    const [by, sender] = random.chance(0.6) ? [ROOT, scene.root] : [account, client];
    const isAttached = await attempt(scene, by, attachment(sender, inner, lease, [...cells]));
    if (isAttached === null) return;
    if (isAttached) cells.push(...inner.cells);
    if ((await attempt(scene, account, drawLeaseRequest(client, random, lease, [...cells]))) === null) return;
  }
}
