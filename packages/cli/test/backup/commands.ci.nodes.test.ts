import { mkdirSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { closeWithTest, until } from "@raftkv/kit";
import { planCluster, startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { backupPlace, shipped } from "../support/backed-up.js";
import { raftkv } from "../support/captured.js";

const linesOf = (text: string): Record<string, unknown>[] =>
  text
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as Record<string, unknown>);
/** Returns the entries of an export as "key=value". */
const valuesOf = (text: string): string[] =>
  linesOf(text).flatMap(({ key, value }) => (typeof key === "string" ? [`${key}=${value as string}`] : []));

/** A cluster that is restored from the backup continues at this revision, so that none is used twice (B9). */
const RESTORED_REVISION = 100_000_000_000;

/**
 * Starts a node with a backup, writes two orders, deletes them and writes a third. After the compaction, only the
 * backup has the first two. `place` is the backup's location and key, and `place.run` runs a command with that key.
 */
async function setUp() {
  const place = backupPlace();
  closeWithTest({ close: () => rmSync(place.cwd, { recursive: true, force: true }) });
  const cluster = await startCluster({ nodes: 1, settings: place.settings });
  const client = await cluster.connect({ clientName: "shop" });
  await shipped(cluster);
  await client.put("orders/1", "tea");
  await client.put("cache", "c", { ttlSeconds: 3_600 });
  await client.stream("events").create({ keepRecords: 10 });
  await client.stream("events").append([{ body: "paid" }]);
  const secondOrder = await client.put("orders/2", "secret-cake");
  const writtenMs = Date.now();
  await until("the deletion gets a time of its own", () => Date.now() > writtenMs + 5);
  const deletion = await client.delete({ prefix: "orders/" });
  const thirdOrder = await client.put("orders/3", "jam");
  await client.compact(deletion.revision);
  await shipped(cluster);
  const revisions = {
    secondOrder: secondOrder.revision,
    deletion: deletion.revision,
    last: thirdOrder.revision,
  };

  const backup = (command: string, ...more: string[]) =>
    place.run("backup", command, place.location, ...more);
  const ordersInBackup = async (...point: string[]): Promise<string[]> => {
    const { code, err, out } = await place.run(
      "export",
      "--snapshot",
      place.location,
      ...point,
      "orders/",
      "--prefix",
    );
    expect(code, err).to.equal(0);
    return valuesOf(out);
  };
  return { place, cluster, client, revisions, backup, ordersInBackup };
}

describe("the commands on a continuous backup", () => {
  it("`backup list` shows the restorable period without a key, for the location or a cluster's folder", async () => {
    const { cluster, place, revisions } = await setUp();
    const { clusterId } = await cluster.status("n1");
    for (const location of [place.location, join(place.location, clusterId ?? "")]) {
      const { code, out } = await raftkv(["backup", "list", location]);
      expect(out.toString()).to.contain(` to ${revisions.last}`);
      expect(code).to.equal(0);
    }
  });

  it("`backup changes` names who deleted keys, and `export --snapshot` reads the state just before @long", async () => {
    const { backup, ordersInBackup, revisions } = await setUp();
    const found = await backup("changes", "--prefix", "orders/", "--deleted", "--json");
    const [change, ...others] = linesOf(found.out);
    expect(others).to.deep.equal([]);
    expect(change).to.deep.include({ revision: revisions.deletion, deletes: 2, puts: 0 });
    expect(change?.["author"]).to.include({ client: "shop" });

    const deletedAt = change?.["time"] as string;
    const justBefore = new Date(Date.parse(deletedAt) - 1).toISOString();
    const [tea, cake] = ["orders/1=tea", "orders/2=secret-cake"];
    expect(await ordersInBackup("--at", justBefore)).to.deep.equal([tea, cake]);
    expect(await ordersInBackup("--at", deletedAt)).not.to.include(tea);
    expect(await ordersInBackup("--revision", `${revisions.secondOrder}`)).to.deep.equal([tea, cake]);
    expect(await ordersInBackup("--revision", `${revisions.secondOrder - 1}`)).to.deep.equal([tea]);
    expect(await ordersInBackup()).to.deep.equal(["orders/3=jam"]);
  });

  it("`backup fetch` writes an ordinary snapshot, whose export equals the cluster's", async () => {
    const { backup, cluster, place } = await setUp();
    const fetched = await backup("fetch", "shop.snap");
    expect(fetched.out).to.contain("--bump-revision 1 --mark-compacted");
    const inspected = linesOf((await place.run("snapshot", "inspect", "shop.snap", "--json")).out);
    expect(inspected[0]).to.include({ hash: (await cluster.status("n1", true)).hash });
    const live = await place.run("export", "--endpoints", cluster.endpoint("n1"));
    const withoutTime = (text: string): string => text.replace(/"ttlMs":3\d{6}\b/, "an hour");
    const stored = await place.run("export", "--snapshot", "shop.snap");
    expect(withoutTime(stored.out))
      .to.equal(withoutTime(live.out))
      .and.contain("an hour")
      .and.contain("paid");
    expect((await place.run("export", "--snapshot", "shop.snap", "--revision", "2")).code).to.equal(2);
    expect((await backup("fetch", "shop.snap")).err).to.contain("FILE_EXISTS");
  });

  it("`backup fetch` fails with BACKUP_GAP for a point outside the backup, and names the period it has", async () => {
    const { backup, revisions } = await setUp();
    for (const point of [
      ["--revision", "1000"],
      ["--at", "2020-01-01"],
    ]) {
      const { code, err } = await backup("fetch", "shop.snap", ...point);
      expect(code, err).to.equal(1);
      expect(err).to.contain("BACKUP_GAP").and.contain(`to revision ${revisions.last}`);
    }
  });

  it("`snapshot restore` on each member gives one cluster, whose revisions exceed all earlier ones (B9) @long", async () => {
    const { cluster, place, revisions } = await setUp();
    await cluster.stop("n1");
    let highest = revisions.last;
    const beforeDeletion = ["--revision", `${revisions.secondOrder}`];
    // Each restored cluster backs up to the same location, so the third restore takes the second one's last state.
    for (const point of [beforeDeletion, beforeDeletion, []]) {
      const next = await planCluster({ settings: place.settings });
      const members = next.options
        .map(({ listenPeer, name }) => `${name}=127.0.0.1:${listenPeer.port}`)
        .join();
      for (const name of next.names) {
        const where = ["--name", name, "--data-dir", next.dataDir(name), "--initial-cluster", members];
        const { code, err } = await place.run("snapshot", "restore", place.location, ...where, ...point);
        expect(code, err).to.equal(0);
      }
      await next.start();
      const restored = await next.connect();
      expect((await restored.get("orders/2"))?.text()).to.equal("secret-cake");
      const { revision } = await restored.put("after", "v");
      expect(revision).to.be.above(highest);
      highest = await shipped(next);
      await next.close();
    }
  });

  it("an older cluster's backup is used only with --cluster, even if the newest one lacks the point", async () => {
    const { backup, cluster, ordersInBackup, place } = await setUp();
    await cluster.stop("n1");
    const [oldId = ""] = readdirSync(place.location);
    const nowMs = Date.now();
    /** Fakes a newer cluster's backup with one empty object, since a listing reads only names. */
    const addToNewerCluster = (kind: "log" | "snapshots"): void => {
      const folder = join(place.location, "f".repeat(32), kind);
      mkdirSync(folder, { recursive: true });
      writeFileSync(
        join(folder, `0000000000000099-99-${RESTORED_REVISION}-${nowMs + 50_000}-1-00000000`),
        "",
      );
    };
    const expectFetchToSuggestOldCluster = async (...point: string[]): Promise<void> => {
      const { err } = await backup("fetch", "shop.snap", ...point);
      expect(err).to.contain(`--cluster ${oldId}`).and.contain("BACKUP_GAP");
    };

    addToNewerCluster("log");
    await expectFetchToSuggestOldCluster();
    expect(await backup("verify")).to.include({ code: 1 });

    addToNewerCluster("snapshots");
    const betweenClusters = ["--at", new Date(nowMs + 1).toISOString()];
    await expectFetchToSuggestOldCluster(...betweenClusters);
    expect(await ordersInBackup(...betweenClusters, "--cluster", oldId.slice(0, 8))).to.deep.equal([
      "orders/3=jam",
    ]);
  });

  it("the backup holds no keys or values in plain text, and neither it nor the status holds its key", async () => {
    const { cluster, place } = await setUp();
    const stored = place
      .objects()
      .map((path) => readFileSync(path, "latin1"))
      .join();
    for (const secret of ["secret-cake", "orders/", place.key]) expect(stored).not.to.contain(secret);
    expect(JSON.stringify(await cluster.status("n1"))).not.to.contain(place.key);
  });

  it("`backup verify` refuses a wrong key, and finds the right one on any line of a UTF-8 file", async () => {
    const { backup, place } = await setUp();
    const other = "ab".repeat(32);
    writeFileSync(place.keyFile, other);
    const wrong = await backup("verify");
    expect(wrong.code, wrong.err).to.equal(2);
    expect(wrong.err).to.contain("BACKUP_KEY");

    const text = `\ufeff# new\r\n${other}\r\n\r\n ${place.key.toUpperCase()} \r\n`;
    writeFileSync(place.keyFile, text);
    expect(await backup("verify")).to.include({ code: 0 });
    writeFileSync(place.keyFile, text, "utf16le");
    expect((await backup("verify")).err).to.contain("save it as UTF-8");

    // An error must not repeat a key that is too short, or one that was given in place of a file name.
    writeFileSync(place.keyFile, place.key.slice(1));
    const short = await backup("verify");
    const pasted = await backup("verify", "--backup-key-file", place.key);
    for (const { code, err } of [short, pasted]) {
      expect(code, err).to.equal(2);
      expect(err).not.to.contain(place.key.slice(1));
    }
  });

  it("a node keeps serving while the location is missing, reports it, and then catches up without a gap", async () => {
    const { backup, client, cluster, place } = await setUp();
    renameSync(place.location, `${place.location}-away`);
    await client.put("meanwhile", "v");
    await until("the status names the cause", async () => {
      const reported = (await cluster.status("n1")).backup;
      return reported?.failure?.code === "BACKUP_MISSING" && reported.lagMs > 0;
    });
    renameSync(`${place.location}-away`, place.location);
    await shipped(cluster);
    expect(await backup("verify", "--all")).to.include({ code: 0 });
  });

  it("a node starts a new backup when the location has been emptied", async () => {
    const { backup, ordersInBackup, place } = await setUp();
    rmSync(place.location, { recursive: true });
    mkdirSync(place.location);
    await until("it can be restored", async () => (await backup("verify")).code === 0);
    expect(await ordersInBackup()).to.deep.equal(["orders/3=jam"]);
  });

  it("`node start --check` checks the backup settings, and leaves nothing in the location", async () => {
    const { cluster, place } = await setUp();
    const client = cluster.endpoint("n1");
    const peer = client.replace("127.0.0.1", "localhost");
    const line = `node start --check --name n1 --join --data-dir n1 --listen-client ${client} --listen-peer ${peer}`;
    const check = (...more: string[]) => place.run(...line.split(" "), ...more);
    await cluster.stop("n1");
    const objects = place.objects();
    expect((await check("--backup-to", place.location)).err).to.contain("holds a backup");
    expect(place.objects()).to.deep.equal(objects);
    expect((await check("--backup-to", "elsewhere")).err).to.contain("BACKUP_MISSING");
    expect((await check("--backup-to", "n1/backups")).err).to.contain("outside the data directory");
    expect((await check("--backup-key-file", place.keyFile)).err).to.contain("--backup-to is missing");
    expect((await check("--backup-to", place.location, "--auto-restore")).err).to.contain(
      "together with --auto",
    );
    writeFileSync(join(place.cwd, "own.key"), "cd".repeat(32));
    writeFileSync(
      join(place.cwd, "n1.yaml"),
      `backup-to: ${place.location}\nbackup-key-file: ${place.cwd}/own.key\n`,
    );
    expect((await check("--config", join(place.cwd, "n1.yaml"))).err).to.match(
      /RAFTKV_BACKUP_KEY_FILE .* must be unset/,
    );
    writeFileSync(place.keyFile, "ab".repeat(32));
    expect((await check("--backup-to", place.location)).err).to.contain("BACKUP_KEY");
  });
});
