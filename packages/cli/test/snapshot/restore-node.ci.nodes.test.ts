import {
  chownSync,
  existsSync,
  mkdirSync,
  readFileSync,
  readdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import { PATIENCE_MS, skipWithoutChown, temporaryDirectory, until } from "@raftkv/kit";
import { freePorts, parseNodeOptions, startNode } from "@raftkv/node";
import { expect } from "chai";
import { PATIENTLY, raftkv } from "../support/captured.js";

const OLD_ID = "0123456789abcdef0123456789abcdef";

describe("snapshot restore --config", () => {
  let cwd: string;
  let endpoint: string;
  let settings: string;
  const config = (): string => join(cwd, "n1.yaml");
  const dataDir = (): string => join(cwd, "lib", "n1");
  const restore = (...more: string[]) =>
    raftkv(["snapshot", "restore", "backup.snap", "--config", config(), ...more], { cwd });
  const check = (...more: string[]) =>
    raftkv(["node", "start", "--config", config(), "--check", ...more], { cwd });

  /** Starts the node, runs `first`, and stops the node. Returns the ids of twenty new leases and a lock's token. */
  async function serve(first?: () => Promise<unknown>) {
    const node = await startNode(parseNodeOptions({ config: config() }, {}));
    await until("the node leads", async () => (await node.status({ hash: false })).role === "leader");
    const client = await connect({ endpoints: [endpoint], timeoutMs: PATIENCE_MS });
    try {
      await client.put("k", "v");
      await first?.();
      const leases = await Promise.all(Array.from({ length: 20 }, () => client.lease({ ttlSeconds: 600 })));
      return { ids: leases.map(({ id }) => id), token: await client.withLock("job", ({ token }) => token) };
    } finally {
      await client.close();
      await node.close();
    }
  }

  let original: Awaited<ReturnType<typeof serve>>;
  beforeEach(async () => {
    cwd = temporaryDirectory();
    const [client, peer] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
    endpoint = client ?? "";
    settings =
      `name: n1 # the only one\ndata-dir: ${dataDir()}\nlisten-client: ${client}\nlisten-peer: ${peer}\n` +
      `initial-cluster: n1=${peer}\nlog-level: silent\nwal-segment-bytes: 1MiB\n`;
    writeFileSync(config(), `${settings}init: true\n`);
    original = await serve(() =>
      raftkv(["snapshot", "save", "backup.snap", "--endpoints", endpoint, PATIENTLY], { cwd }),
    );
  });
  afterEach(() => rmSync(cwd, { recursive: true, force: true }));

  it("keeps the quotas, their counts and the owners of leases (F18, F19) @long", async () => {
    const run = async (line: string): Promise<string> => {
      const { code, err, out } = await raftkv([...line.split(" "), "--endpoints", endpoint, PATIENTLY], {
        cwd,
      });
      return code === 0 ? out.toString() : err;
    };
    const listed = async (): Promise<unknown> => [
      JSON.parse(await run("quota list --json")),
      (await run("lease list")).match(/raftkv-cli /g),
    ];
    let before: unknown;
    await serve(async () => {
      for (const line of [
        "kv put team/a 1",
        "quota set prefix team/ --keys 2",
        "kv put team/b 2",
        "lease grant 1h",
      ])
        await run(line);
      before = await listed();
      rmSync(join(cwd, "backup.snap"));
      await run("snapshot save backup.snap");
      await run("kv del team/b");
    });
    expect(before).to.have.nested.property("[1].length", 1);
    expect((await restore("--bump-revision", "1000")).code).to.equal(0);
    await serve(async () => {
      expect(await listed()).to.deep.equal(before);
      expect(await run("kv put team/c 3")).to.contain("QUOTA_EXCEEDED");
    });
  });

  it("repeats no token and no lease id, however often one backup is restored (B9, F12)", async () => {
    const clusters = [original];
    // The last restore gives the option that earlier guides showed.
    for (const options of [[], [], ["--bump-revision", "100000000000"]]) {
      expect((await restore(...options)).code).to.equal(0);
      const restored = await serve();
      expect(restored.token).to.be.above(clusters.at(-1)?.token ?? Infinity);
      clusters.push(restored);
    }
    const all = clusters.map(({ ids }) => ids);
    // The ids of one cluster are close together, so each cluster has a base of its own.
    expect(new Set(all.map(([first = 0]) => Math.floor(first / 1e6))).size).to.equal(4);
    expect(new Set(all.flat()).size).to.equal(80);
  });

  it("after an unfinished restore, a node starts with its earlier data but refuses to start empty @long", async () => {
    mkdirSync(join(dataDir(), "restoring"));
    expect(await check()).to.include({ code: 0 });
    rmSync(dataDir(), { recursive: true });
    mkdirSync(join(dataDir(), "restoring"), { recursive: true });
    writeFileSync(join(cwd, "cut.snap"), readFileSync(join(cwd, "backup.snap")).subarray(0, -10));
    expect(await raftkv(["snapshot", "restore", "cut.snap", "--config", config()], { cwd })).to.include({
      code: 1,
    });
    expect((await check()).err).to.match(/snapshot restore` has not finished.*UNFINISHED/);
    expect(await serve().catch((error: unknown) => error)).to.have.property("code", "UNFINISHED");
    expect(await restore()).to.include({ code: 0 });
    await serve();
  });

  it("warns about fencing tokens with --bump-revision 0", async () => {
    for (const more of [[], ["--json"]])
      expect((await restore("--bump-revision", "0", ...more)).err).to.contain("fencing tokens above");
    expect((await restore()).err).to.not.contain("fencing");
  });

  it("replaces cluster-id with join in the settings, and refuses a start with the old id @long", async () => {
    writeFileSync(config(), `${settings}auto: true\ncluster-id: "${OLD_ID}"\n`);
    expect((await restore()).err).to.contain('"join: true" in place of the old cluster-id');
    expect(readFileSync(config(), "utf8")).to.equal(`${settings}auto: true\njoin: true\n`);
    const refused = await check("--cluster-id", OLD_ID);
    expect(refused.code).to.equal(2);
    expect(refused.err).to.contain("was restored from a backup");
    await serve();
  });

  it("takes the members from the node's data, and corrects their outdated addresses in the settings", async () => {
    const own = /n1=\S+/.exec(settings)?.[0] ?? "";
    writeFileSync(config(), `${settings.replace(own, `${own},n2=127.0.0.1:9`)}auto: true\n`);
    expect((await restore()).out.toString()).to.contain("n1 is its only member");
    await restore("--initial-cluster", `${own},n2=127.0.0.1:10`);
    const { initialCluster, start } = parseNodeOptions({ config: config() }, {});
    expect([initialCluster[1]?.port, start]).to.deep.equal([10, "join"]);
    writeFileSync(config(), settings.replace(own, `${own},n2=127.0.0.1:11`));
    expect((await restore()).err).to.match(
      /--initial-cluster.*127.0.0.1:11, but n1 last knew .*127.0.0.1:10/,
    );
    writeFileSync(config(), settings);
    expect((await restore()).out.toString()).to.contain("Do the same for n2");
  });

  it("sets a WAL aside even if node.json and the store are missing, as on a damaged witness", async () => {
    for (const name of ["node.json", "groups"]) rmSync(join(dataDir(), name), { recursive: true });
    const [, aside = ""] = /is kept in (.+)/.exec((await restore()).err) ?? [];
    expect(readdirSync(join(aside, "wal")).join()).to.contain(".wal");
  });

  it("warns at the start if the settings list members that the restore was not told of", async () => {
    await restore();
    const { err } = await check("--initial-cluster", `${/n1=\S+/.exec(settings)?.[0]},n2=127.0.0.1:9`);
    expect(err).to.contain("was restored for a cluster of n1, without n2");
  });

  it("leaves the data alone if the backup is damaged, or the directory is another node's @long", async () => {
    const before = readdirSync(dataDir());
    const other = await restore(
      "--name",
      "n2",
      "--initial-cluster",
      /n1=\S+/.exec(settings)?.[0].replace("n1", "n2") ?? "",
    );
    expect(other.err).to.contain('"n1", whose data');
    writeFileSync(join(cwd, "backup.snap"), readFileSync(join(cwd, "backup.snap")).subarray(0, -3));
    expect((await restore()).err).to.contain("SNAPSHOT_DAMAGED");
    expect(readdirSync(dataDir())).to.deep.equal(before);
    await serve();
  });

  it("gives the data to the owner of the directory above, if root restores it", async function () {
    skipWithoutChown(this, 4321);
    chownSync(join(cwd, "lib"), 4321, 4321);
    for (const exists of [false, true]) {
      rmSync(dataDir(), { recursive: true });
      if (exists) mkdirSync(dataDir());
      expect(await restore()).to.include({ code: 0 });
      const paths = ["", ...readdirSync(dataDir(), { recursive: true, encoding: "utf8" })];
      expect(paths.filter((path) => statSync(join(dataDir(), path)).uid !== 4321)).to.deep.equal([]);
      expect(existsSync(join(dataDir(), "groups/1/checkpoint"))).to.equal(true);
    }
  });
});
