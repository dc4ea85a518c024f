import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { del, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { Random, seed, temporaryDirectory, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { startCommand } from "../support/process.js";

const KEYS = process.env["RAFTKV_REVERT_FULL"] === "1" ? 100_000 : 20_000;
const ALL = Array.from({ length: KEYS }, (_, at) => `shop/k/${String(at).padStart(6, "0")}`);

async function commit(
  client: Client,
  operations: readonly ReturnType<typeof put | typeof del>[],
): Promise<void> {
  for (let from = 0; from < operations.length; from += 500)
    await client
      .txn()
      .then(...operations.slice(from, from + 500))
      .commit();
}

describe(`a revert of ${KEYS} keys, beside a good client and a busy queue`, function () {
  this.timeout(600_000);

  it("reverts the bad changes and no others when it is killed half way and run again (F17, A10)", async () => {
    const random = new Random(seed());
    const cluster = await startCluster({ processes: true });
    const { auth } = await cluster.connect();
    await auth.addRole("shop");
    await auth.allow("shop", "readwrite", { prefix: "shop/" });
    await auth.allow("shop", "read", { prefix: "public/" });
    for (const user of ["root", "shop"]) {
      await auth.addUser(user, "password");
      await auth.grant(user, user);
    }
    await auth.enable({ force: true });
    const login = (user: string, clientName: string) =>
      cluster.connect({ user, password: "password", clientName });
    // Root's client is also named "bad". It writes keys that the user "shop", who runs the revert, may not change.
    const [bad, good, root] = [
      await login("shop", "bad"),
      await login("root", "good"),
      await login("root", "bad"),
    ];
    // The values that the keys must have in the end.
    const wanted = new Map(ALL.filter(() => random.chance(0.9)).map((key) => [key, `old ${key}`]));
    await commit(
      good,
      [...wanted].map(([key, value]) => put(key, value)),
    );
    await commit(root, [put("secret/a", "hush"), put("public/a", "open")]);

    const queue = good.namespace("shop/").queue("mail");
    const worker = queue.work(async (_, tx) =>
      tx.put("sent", `${Number((await tx.get("sent"))?.text() ?? 0) + 1}`),
    );
    const stop = new AbortController();
    let jobs = 0;
    const writing = (async () => {
      while (!stop.signal.aborted) {
        const [key, value] = [random.pick(ALL), `new ${++jobs}`];
        await Promise.all([
          good.put(key, value),
          queue.add(jobs),
          bad.namespace("shop/").queue("idle").add(jobs),
        ]);
        wanted.set(key, value);
      }
    })();
    for (let round = 0; round < 5; round++)
      await commit(
        bad,
        ALL.filter((_, at) => at % 5 >= round).map((key) =>
          random.chance(0.2) ? del(key) : put(key, `bad ${round}`),
        ),
      );

    const passwordFile = join(temporaryDirectory(), "password");
    writeFileSync(passwordFile, "password", { mode: 0o600 });
    const env = {
      RAFTKV_ENDPOINTS: cluster.endpoints.join(),
      RAFTKV_USER: "shop",
      RAFTKV_PASSWORD_FILE: passwordFile,
      XDG_STATE_HOME: temporaryDirectory(),
    };
    const revert = (prefix: string, ...flags: string[]) =>
      startCommand(
        ["kv", "revert", prefix, "--prefix", "--since", "20m", ...flags],
        temporaryDirectory(),
        env,
      );
    const badKeys = async () =>
      (await good.getRange({ prefix: "shop/k/" })).entries.filter((kv) => kv.text().startsWith("bad")).length;
    // Kill the first revert once it has restored a key near the middle of the range.
    const killed = revert("shop/", "--by", "bad");
    const halfWay = async (): Promise<void> => {
      for await (const { kv } of good.watch({
        start: ALL[KEYS / 2 - 100] as string,
        end: ALL[KEYS / 2] as string,
      }))
        if (kv?.text().startsWith("old") === true) break;
    };
    expect(await Promise.race([halfWay(), killed.ended()]), killed.output().slice(-500)).to.equal(undefined);
    killed.child.kill("SIGKILL");
    await killed.ended();
    expect(await badKeys()).to.be.within(1, KEYS / 2);
    // The fixed release has the same client name. The second run continues the period that the first has noted in a
    // file, so it must not revert this write.
    await bad.put("shop/k/mended", "new");
    wanted.set("shop/k/mended", "new");
    const second = revert("shop/", "--by", "bad");
    expect(await second.ended(), second.output().slice(-500)).to.equal(0);
    expect(second.output()).to.contain("also wrote after the period");
    stop.abort();
    await writing;

    const found = new Map(
      (await good.getRange({ prefix: "shop/k/" })).entries.map((kv) => [kv.key, kv.text()]),
    );
    expect(
      [...ALL, "shop/k/mended"].filter((key) => found.get(key) !== wanted.get(key)).slice(0, 10),
    ).to.deep.equal([]);
    await until("each job has counted once", async () => (await good.get("shop/sent"))?.text() === `${jobs}`);
    await worker.close();
    expect((await good.namespace("shop/").queue("idle").counts()).waiting).to.equal(jobs);

    // A revert beyond the user's permissions changes nothing and reveals nothing.
    for (const [code, prefix, ...flags] of [
      ["PERMISSION_DENIED", "s", "--dry-run"],
      ["UNDO_CONFLICT", "public/", "--partial"],
      ["no such change", "public/", "--by", "bad"],
    ] as const) {
      const beyond = revert(prefix, ...flags);
      await beyond.ended();
      expect(beyond.output())
        .to.contain(code)
        .and.not.match(/secret|hush|good/);
    }
    expect([(await root.get("secret/a"))?.text(), (await root.get("public/a"))?.text()]).to.deep.equal([
      "hush",
      "open",
    ]);
  });
});
