// Each test starts with a running one-node cluster, whose setup directory is "shop". Some tests add "staging", a second
// cluster that is restored from shop's backup and is thus a copy of it.
import {
  cpSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { closeWithTest, until } from "@raftkv/kit";
import { freePorts, parseNodeOptions, startNode } from "@raftkv/node";
import { expect } from "chai";
import { backupPlace } from "../support/backed-up.js";
import { PATIENTLY, raftkv } from "../support/captured.js";

describe("the backup of a cluster from `raftkv setup`", () => {
  let place: ReturnType<typeof backupPlace>;
  const config = (dir: string): string => join(place.cwd, dir, "nodes/n1/raftkv.yaml");
  /**
   * Runs a command as root of "shop", with no key in the environment. Returns text like "2: error: ...", where 2 is
   * the exit code, followed by stderr and stdout.
   */
  const run = async (...args: string[]) => {
    const env = { RAFTKV_CLIENT_DIR: join(place.cwd, "shop/clients/root") };
    const { code, err, out } = await raftkv(args, { cwd: place.cwd, env });
    return `${code}: ${err}${out.toString()}`;
  };
  const restore = (dir: string, ...more: string[]) =>
    run("backup", "restore", place.location, "--config", config(dir), ...more);
  async function setup(dir: string, ...more: string[]) {
    const [clientPort, peerPort] = await freePorts(2);
    return run(
      "setup",
      `n1=127.0.0.1:${clientPort}:${peerPort}`,
      "--dir",
      dir,
      "--backup-to",
      place.location,
      ...more,
    );
  }
  async function start(dir: string, more = {}) {
    const raw = {
      config: config(dir),
      backupEveryMs: 50,
      logLevel: "silent",
      walSegmentBytes: "1MiB",
      ...more,
    };
    const node = closeWithTest(await startNode(parseNodeOptions(raw, {})));
    await until(
      "the backup is verified",
      async () => (await node.status()).backupPromise?.verifiedMs ?? null,
    );
    return node;
  }
  let node: Awaited<ReturnType<typeof start>>;
  beforeEach(async () => {
    place = backupPlace();
    await setup("shop", "--backup-key-file", place.keyFile);
    node = await start("shop");
  });
  afterEach(async () => {
    await node.close();
    rmSync(place.cwd, { recursive: true, force: true });
  });

  it("`backup verify` takes the key from a variable, --config or the setup folder, and checks --max-age @long", async () => {
    expect(await run("status", PATIENTLY)).to.match(/^0: backup: .*, back to .*; verified \d.*\nNAME/);
    await node.close();
    expect((await place.run("backup", "verify", place.location)).code).to.equal(0);
    expect((await raftkv(["backup", "verify", place.location, "--config", config("shop")])).code).to.equal(0);
    expect(await run("backup", "verify", place.location, "--max-age", "2h")).to.match(/^0: /);
    expect(await run("backup", "verify", place.location, "--max-age", "1ms")).to.match(/^1: .*BACKUP_STALE/);
    truncateSync(place.objects("parts")[0] ?? "", 70);
    expect(await run("backup", "list", place.location)).to.match(/^1: .*without all parts/);
  });

  it("`backup restore` refuses a running node, and needs --cluster once the location has a copy (B15)", async () => {
    expect(await restore("shop")).to.match(/^\d+: error: n1 is running/);
    const { clusterId, members } = await node.status();
    await node.close();

    // The copy backs up to the same location, which then holds two clusters.
    await setup("staging", "--backup-key-file", place.keyFile);
    expect(await restore("staging")).to.match(/^0: [^]*above all earlier fencing tokens/);
    await (await start("staging")).close();
    expect(await restore("shop")).to.match(/^2: .*this node belonged to.*BACKUP_AMBIGUOUS/);
    for (const lost of ["data", "state"]) rmSync(join(config("shop"), "..", lost), { recursive: true });
    expect(await restore("shop")).to.match(/^2: .*a copy of this node's cluster.*BACKUP_AMBIGUOUS/);
    const byHand = ["--name", "n1", "--data-dir", "by-hand", "--initial-cluster", `n1=${members[0]?.peer}`];
    expect(await run("snapshot", "restore", place.location, ...byHand)).to.match(/^2: .*BACKUP_AMBIGUOUS/);
    expect(await restore("shop", "--cluster", clusterId ?? "")).to.match(/^0: /);

    // `setup --restore-from` needs --cluster too, and checks the key.
    const from = ["--restore-from", place.location, "--backup-key-file", place.keyFile];
    expect(await setup("new", ...from)).to.match(/^2: .*holds the clusters.*BACKUP_AMBIGUOUS/);
    expect(await setup("new", ...from, "--cluster", clusterId ?? "")).to.contain(`--cluster ${clusterId} `);
    const wrong = ["--restore-from", place.location, "--backup-key-file", "wrong.key"];
    writeFileSync(join(place.cwd, "wrong.key"), "5a".repeat(32));
    expect(await setup("odd", ...wrong, "--cluster", clusterId ?? "")).to.match(/^2: .*BACKUP_KEY/);

    // A node that backs up to another location is restored with only a warning, as 0.4.0 allowed, even if its address
    // once belonged to the cluster in the backup.
    writeFileSync(
      config("shop"),
      readFileSync(config("shop"), "utf8").replace(/^backup-to:.*/m, "backup-to: /other"),
    );
    expect(await restore("shop")).to.match(/^0: warning: cluster/);
  });

  it("`backup restore` replaces a node's data without --cluster only from an ancestor cluster (B15) @long", async () => {
    await node.close();
    // Staging descends from shop, and backs up elsewhere. It may take its ancestor's backup again.
    const backupTo = join(place.cwd, "elsewhere");
    mkdirSync(backupTo);
    await setup("staging", "--backup-key-file", place.keyFile);
    await restore("staging");
    node = await start("staging", { backupTo });
    const { clusterId } = await node.status();
    await node.close();
    expect(await restore("staging"))
      .to.match(/^0: /)
      .and.not.contain("warning");

    // Shop, and its twin, do not descend from staging.
    await run("backup", "fetch", backupTo, "copy.snap");
    cpSync(join(place.cwd, "shop"), join(place.cwd, "twin"), { recursive: true });
    const restoreShopFrom = (...args: string[]) =>
      run("backup", "restore", ...args, "--config", config("shop"));
    for (const from of [backupTo, "copy.snap"])
      expect(await restoreShopFrom(from)).to.match(/^2: [^]*BACKUP_AMBIGUOUS/);
    expect(await restoreShopFrom("copy.snap", "--cluster", "other")).to.match(/^2: .*BACKUP_MISSING/);
    expect(await restoreShopFrom("copy.snap", "--cluster", clusterId ?? "")).to.match(/^0: /);
    expect(await run("snapshot", "restore", "copy.snap", "--config", config("twin"))).to.match(
      /^0: warning: .*not known to descend/,
    );
  });

  it("`backup accept` refuses a missing location; after it accepts a new key, the old key is not needed", async () => {
    await node.close();
    node = await start("shop", { backupTo: join(place.cwd, "typo") });
    await until("the location fails", async () => (await node.status()).backup?.failure ?? null);
    expect(await run("backup", "accept", PATIENTLY)).to.match(/^2: .*cannot use the new location/);
    await node.close();

    const backupKeyFile = join(place.cwd, "new.key");
    writeFileSync(backupKeyFile, "5a".repeat(32));
    node = await start("shop", { backupKeyFile });
    expect(await run("backup", "accept", PATIENTLY)).to.match(
      /^0: note: keep a copy.*\n.*given up.*\n.*shop.backup.key lacks/,
    );
    await until("it is verified again", async () => (await node.status()).backupPromise?.verifiedMs ?? null);
    await node.close();
    expect(await run("backup", "verify", place.location, "--backup-key-file", backupKeyFile)).to.match(
      /^0: /,
    );
    expect(await run("backup", "verify", place.location)).to.match(/^2: .*BACKUP_KEY/);
  });

  it("`setup --restore-from` needs every key that the last moment was written with @long", async () => {
    await node.close();
    const [older, newer] = [readFileSync(place.keyFile, "utf8").trim(), "5a".repeat(32)];
    const backupKeyFile = join(place.cwd, "both.key");
    writeFileSync(backupKeyFile, `${newer}\n${older}\n`);
    writeFileSync(join(place.cwd, "newer.key"), newer);
    node = await start("shop", { backupKeyFile });
    expect(await run("backup", "accept", PATIENTLY)).to.match(/^0: /);
    expect(await run("kv", "put", "a", "1", PATIENTLY)).to.match(/^0: /);
    // A stopping node ships only if it has been shipping, and for three seconds at most.
    const { revision } = await node.status();
    await until("the backup has the put", async () => (await node.status()).backup?.revision === revision);
    await node.close();
    const restoreWith = (key: string) =>
      setup("new", "--restore-from", place.location, "--backup-key-file", key);
    for (const key of [place.keyFile, "newer.key"])
      expect(await restoreWith(key), key).to.match(/^2: .*BACKUP_KEY/);
    expect(await restoreWith(backupKeyFile)).to.match(/^0: /);
  });

  it("`setup renew --new-ca` keeps the certificate of a running node, and prints how to switch it later", async () => {
    const read = (file: string): string => readFileSync(join(place.cwd, "shop", file), "utf8").trim();
    const [cert, ca] = [read("nodes/n1/cert.pem"), read("ca/ca.pem")];
    const printed = await run("setup", "renew", "--new-ca", "--dir", "shop");
    expect(read("nodes/n1/cert.pem")).to.equal(cert);
    expect(read("nodes/n1/ca.pem")).to.contain(ca).and.contain(read("ca/ca.pem"));
    for (const [, from = "", to = ""] of printed.matchAll(/ mv (\S+) (\S+)/g))
      renameSync(join(place.cwd, from), join(place.cwd, to));
    expect(statSync(join(place.cwd, "shop/nodes/n1/key.pem")).mode & 0o077).to.equal(0);
    await node.close();
    node = await start("shop");
    expect(await run("status", PATIENTLY)).to.match(/^0: /);
  });

  it("`setup backup` asks for no backup.env if the URL has credentials=role among its parameters", async () => {
    const url = "s3://bucket/shop?endpoint=http://localhost:1&credentials=role&addressing=host";
    expect(await run("setup", "backup", url, "--dir", "shop"))
      .to.match(/^0: /)
      .and.not.contain("backup.env");
  });

  it("`setup` and `backup restore` warn or refuse when a key differs from the backup's @long", async () => {
    expect(await setup("new")).to.contain("which this new key does not open");
    const { err } = await place.run("backup", "restore", place.location, "--config", config("new"));
    expect(err).to.contain("n1 will encrypt with the key in");
    const wrong = ["--backup-key-file", "new/backup.key"];
    expect(await setup("third", "--restore-from", place.location, ...wrong)).to.match(/^2: .*BACKUP_KEY/);
    expect(await run("setup", "backup", place.location, "--dir", "shop", ...wrong)).to.match(
      /^2: .*FILE_EXISTS/,
    );
    expect(await run("setup", "refresh", "--dir", "shop", PATIENTLY)).not.to.contain("warning");
    cpSync(join(place.cwd, "new/backup.key"), join(place.cwd, "shop/backup.key"));
    expect(await run("setup", "refresh", "--dir", "shop", PATIENTLY)).to.contain(
      "does not begin with the key",
    );
  });

  it("`setup renew --new-ca` keeps the backup's key and settings; dropping them needs `backup accept` @long", async () => {
    await node.close();
    const read = (file: string): string => readFileSync(join(place.cwd, "shop", file), "utf8");
    const kept = ["backup.key", "nodes/n1/raftkv.yaml"];
    const renewed = ["ca/ca.pem", "nodes/n1/key.pem", "clients/root/key.pem"];
    const before = new Map([...kept, ...renewed].map((file) => [file, read(file)]));
    expect(await run("setup", "renew", "--new-ca", "--dir", "shop")).to.match(/^0: /);
    for (const file of kept) expect(read(file), file).to.equal(before.get(file));
    for (const file of renewed) expect(read(file), file).not.to.equal(before.get(file));

    writeFileSync(config("shop"), read("nodes/n1/raftkv.yaml").replaceAll(/^backup-.*/gm, ""));
    node = await start("shop");
    expect(await run("auth", "enable", "--create-root", PATIENTLY)).to.match(/^0: /);
    expect(await run("status", PATIENTLY)).to.contain("n1 has no backup");
    expect(await run("backup", "accept", PATIENTLY)).to.equal("0: the cluster now expects no backup\n");
    expect(await run("status", PATIENTLY)).not.to.contain("backup");
  });
});
