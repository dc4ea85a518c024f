import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { del, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { Random, seed, temporaryDirectory, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { startCommand } from "../support/process.js";

const KEYS = 20_000;
const ALL_KEYS = Array.from({ length: KEYS }, (_, at) => keyAt(at));
/** Without a pause, the traffic would take most of the processor time from the revert. */
const TRAFFIC_PAUSE_MS = 20;
const PASSWORD = "password";

function keyAt(at: number): string {
  return `shop/k/${String(at).padStart(6, "0")}`;
}

async function commitInBatches(
  client: Client,
  operations: readonly ReturnType<typeof put | typeof del>[],
): Promise<void> {
  for (let from = 0; from < operations.length; from += 500)
    await client
      .txn()
      .then(...operations.slice(from, from + 500))
      .commit();
}

/** Starts a cluster with two users. `revert` runs as shop, who may write only "shop/", and also read "public/". */
async function setUp() {
  const cluster = await startCluster({ processes: true });
  const { auth } = await cluster.connect();
  await auth.addRole("shop");
  await auth.allow("shop", "readwrite", { prefix: "shop/" });
  await auth.allow("shop", "read", { prefix: "public/" });
  for (const user of ["root", "shop"]) {
    await auth.addUser(user, PASSWORD);
    await auth.grant(user, user);
  }
  await auth.enable({ force: true });
  const passwordFile = join(temporaryDirectory(), "password");
  writeFileSync(passwordFile, PASSWORD, { mode: 0o600 });
  const env = {
    RAFTKV_ENDPOINTS: cluster.endpoints.join(),
    RAFTKV_USER: "shop",
    RAFTKV_PASSWORD_FILE: passwordFile,
    XDG_STATE_HOME: temporaryDirectory(),
  };
  const revert = (prefix: string, ...flags: string[]) =>
    startCommand(["kv", "revert", prefix, "--prefix", "--since", "20m", ...flags], temporaryDirectory(), env);
  return {
    revert,
    bad: await cluster.connect({ user: "shop", password: PASSWORD, clientName: "bad" }),
    good: await cluster.connect({ user: "root", password: PASSWORD, clientName: "good" }),
    badRoot: await cluster.connect({ user: "root", password: PASSWORD, clientName: "bad" }),
  };
}

/**
 * Until `stop`, each round puts a random key as the good client, notes it in `wanted`, and adds two jobs. The good
 * client's job, in "mail", adds one to "shop/sent" when it runs. The bad client's job, in "idle", has no worker.
 */
function startTraffic(
  { bad, good }: Record<"bad" | "good", Client>,
  wanted: Map<string, string>,
  random: Random,
) {
  const mail = good.namespace("shop/").queue("mail");
  const worker = mail.work(async (_, tx) => {
    const sent = Number((await tx.get("sent"))?.text() ?? 0);
    return tx.put("sent", `${sent + 1}`);
  });
  const stopping = new AbortController();
  const writing = (async () => {
    let rounds = 0;
    while (!stopping.signal.aborted) {
      rounds += 1;
      const key = random.pick(ALL_KEYS);
      const value = `new ${rounds}`;
      await Promise.all([
        good.put(key, value),
        mail.add(rounds),
        bad.namespace("shop/").queue("idle").add(rounds),
      ]);
      wanted.set(key, value);
      await delay(TRAFFIC_PAUSE_MS);
    }
    return rounds;
  })();
  /** Resolves with the number of rounds. */
  const stop = (): Promise<number> => {
    stopping.abort();
    return writing;
  };
  return { worker, stop };
}

/** Overwrites or deletes every key, between one and five times. */
async function spoilAllKeys(bad: Client, random: Random): Promise<void> {
  for (let round = 0; round < 5; round++) {
    const keys = ALL_KEYS.filter((_, at) => at % 5 >= round);
    const changes = keys.map((key) => (random.chance(0.2) ? del(key) : put(key, `bad ${round}`)));
    await commitInBatches(bad, changes);
  }
}

async function untilMiddleKeyIsRestored(client: Client): Promise<void> {
  for await (const { kv } of client.watch({ start: keyAt(KEYS / 2 - 100), end: keyAt(KEYS / 2) }))
    if (kv?.text().startsWith("old") === true) return;
}

async function readValues(client: Client): Promise<Map<string, string>> {
  const { entries } = await client.getRange({ prefix: "shop/k/" });
  return new Map(entries.map((kv) => [kv.key, kv.text()]));
}

describe(`a revert of ${KEYS} keys, beside a good client and a busy queue`, function () {
  it("reverts the bad changes and no others when it is killed half way and run again (F17, A10)", async () => {
    const random = new Random(seed());
    const { bad, badRoot, good, revert } = await setUp();
    // The values that the keys must have in the end.
    const wanted = new Map(ALL_KEYS.filter(() => random.chance(0.9)).map((key) => [key, `old ${key}`]));
    const oldValues = [...wanted].map(([key, value]) => put(key, value));
    await commitInBatches(good, oldValues);
    await commitInBatches(badRoot, [put("secret/a", "hush"), put("public/a", "open")]);
    const traffic = startTraffic({ bad, good }, wanted, random);
    await spoilAllKeys(bad, random);

    const first = revert("shop/", "--by", "bad");
    const earlyExitCode = await Promise.race([untilMiddleKeyIsRestored(good), first.ended()]);
    expect(earlyExitCode, first.output().slice(-500)).to.equal(undefined);
    first.child.kill("SIGKILL");
    await first.ended();
    const stillBad = [...(await readValues(good)).values()].filter((value) => value.startsWith("bad"));
    expect(stillBad.length).to.be.within(1, KEYS / 2);

    // The fixed release has the same client name. The second run continues the period that the first has noted in a
    // file, so it must not revert this write.
    await bad.put("shop/k/mended", "new");
    wanted.set("shop/k/mended", "new");
    const second = revert("shop/", "--by", "bad");
    expect(await second.ended(), second.output().slice(-500)).to.equal(0);
    expect(second.output(), second.output().slice(-2_000)).to.contain("also wrote after the period");
    const rounds = await traffic.stop();

    const found = await readValues(good);
    const wrongKeys = [...ALL_KEYS, "shop/k/mended"].filter((key) => found.get(key) !== wanted.get(key));
    expect(wrongKeys.slice(0, 10)).to.deep.equal([]);
    // The worker's backlog grows with the time that the revert took, so each job gets a wait of its own.
    const sent = async (): Promise<number> => Number((await good.get("shop/sent"))?.text() ?? 0);
    for (let count = await sent(); count < rounds; count = await sent())
      await until(`more than ${count} of ${rounds} jobs have counted`, async () => (await sent()) > count);
    await traffic.worker.close();
    expect(await sent()).to.equal(rounds);
    expect(await good.namespace("shop/").queue("mail").counts()).to.include({ waiting: 0, active: 0 });
    expect((await good.namespace("shop/").queue("idle").counts()).waiting).to.equal(rounds);

    // A revert beyond the user's permissions changes nothing and reveals nothing.
    for (const { prefix, flags, says } of [
      { prefix: "s", flags: ["--dry-run"], says: "PERMISSION_DENIED" },
      { prefix: "public/", flags: ["--partial"], says: "UNDO_CONFLICT" },
      { prefix: "public/", flags: ["--by", "bad"], says: "no such change" },
    ]) {
      const refused = revert(prefix, ...flags);
      await refused.ended();
      expect(refused.output()).to.contain(says);
      expect(refused.output()).not.to.match(/secret|hush|good/);
    }
    expect((await badRoot.get("secret/a"))?.text()).to.equal("hush");
    expect((await badRoot.get("public/a"))?.text()).to.equal("open");
  });
});
