import { mkdirSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Client } from "@raftkv/client";
import { itLong, until } from "@raftkv/kit";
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

describe("the commands on a continuous backup", () => {
  let place: ReturnType<typeof backupPlace>;
  let cluster: Awaited<ReturnType<typeof startCluster>>;
  let client: Client;
  // The revision just before the prefix "orders/" is deleted, and the revision of that deletion.
  let [before, deleted] = [0, 0];

  // Writes two orders, deletes them and writes a third. After the compaction, only the backup has the first two.
  beforeEach(async () => {
    place = backupPlace();
    cluster = await startCluster({ nodes: 1, settings: place.settings });
    client = await cluster.connect({ clientName: "shop" });
    await shipped(cluster);
    await client.put("orders/1", "tea");
    await client.put("cache", "c", { ttlSeconds: 3_600 });
    await client.stream("events").create({ keepRecords: 10 });
    await client.stream("events").append([{ body: "paid" }]);
    ({ revision: before } = await client.put("orders/2", "secret-cake"));
    const writtenMs = Date.now();
    await until("the deletion gets a time of its own", () => Date.now() > writtenMs + 5);
    ({ revision: deleted } = await client.delete({ prefix: "orders/" }));
    await client.put("orders/3", "jam");
    await client.compact(deleted);
    await shipped(cluster);
  });
  afterEach(async () => {
    await cluster.close();
    rmSync(place.cwd, { recursive: true, force: true });
  });

  const exported = async (...more: string[]): Promise<string[]> => {
    const { code, err, out } = await place.run("export", "--snapshot", ...more, "orders/", "--prefix");
    expect(code, err).to.equal(0);
    return valuesOf(out);
  };

  it("`backup list` shows the restorable period without a key, for the location or a cluster's folder", async () => {
    const { clusterId } = await cluster.status("n1");
    for (const location of [place.location, join(place.location, clusterId ?? "")]) {
      const { code, out } = await raftkv(["backup", "list", location]);
      expect(out.toString()).to.contain(` to ${deleted + 1}`);
      expect(code).to.equal(0);
    }
  });

  itLong(
    "`backup changes` names who deleted keys, and `export --snapshot` reads the state just before",
    async () => {
      const found = await place.run(
        "backup",
        "changes",
        place.location,
        "--prefix",
        "orders/",
        "--deleted",
        "--json",
      );
      const [change, ...others] = linesOf(found.out);
      expect(others).to.deep.equal([]);
      expect(change).to.deep.include({ revision: deleted, deletes: 2, puts: 0 });
      expect(change?.["author"]).to.include({ client: "shop" });
      const justBefore = new Date(Date.parse(change?.["time"] as string) - 1).toISOString();
      const both = ["orders/1=tea", "orders/2=secret-cake"];
      expect(await exported(place.location, "--at", justBefore)).to.deep.equal(both);
      expect(await exported(place.location, "--at", change?.["time"] as string)).not.to.include(both[0]);
      expect(await exported(place.location, "--revision", `${before}`)).to.deep.equal(both);
      expect(await exported(place.location, "--revision", `${before - 1}`)).to.deep.equal([both[0]]);
      expect(await exported(place.location)).to.deep.equal(["orders/3=jam"]);
    },
  );

  // A cluster that is restored from this backup continues at revision 100,000,000,000, so that none is used twice (B9).
  it("`backup fetch` writes an ordinary snapshot, whose export equals the cluster's", async () => {
    const fetched = await place.run("backup", "fetch", place.location, "shop.snap");
    expect(fetched.out).to.contain(`--bump-revision ${100_000_000_000 - deleted - 1} --mark-compacted`);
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
    expect((await place.run("backup", "fetch", place.location, "shop.snap")).err).to.contain("FILE_EXISTS");
  });

  it("`backup fetch` fails with BACKUP_GAP for a point outside the backup, and names the period it has", async () => {
    for (const point of [
      ["--revision", "1000"],
      ["--at", "2020-01-01"],
    ]) {
      const { code, err } = await place.run("backup", "fetch", place.location, "shop.snap", ...point);
      expect(
        [code, err.includes("BACKUP_GAP"), err.includes(`to revision ${deleted + 1}`)],
        err,
      ).to.deep.equal([1, true, true]);
    }
  });

  itLong(
    "`snapshot restore` on each member gives one cluster, whose revisions exceed all earlier ones (B9)",
    async () => {
      await cluster.stop("n1");
      let highest = deleted + 1;
      for (const point of [["--revision", `${before}`], ["--revision", `${before}`], []]) {
        const next = await planCluster({ settings: place.settings });
        for (const name of next.names) {
          const where = [
            "--name",
            name,
            "--data-dir",
            next.dataDir(name),
            "--initial-cluster",
            next.options
              .map(({ name: member, listenPeer }) => `${member}=127.0.0.1:${listenPeer.port}`)
              .join(),
          ];
          const { code, err } = await place.run("snapshot", "restore", place.location, ...where, ...point);
          expect(code, err).to.equal(0);
        }
        await next.start();
        const restored = await next.connect();
        expect((await restored.get("orders/2"))?.text()).to.equal("secret-cake");
        const { revision } = await restored.put("after", "v");
        expect(revision).to.be.above(highest + 1e10);
        highest = await shipped(next);
        await next.close();
      }
    },
  );

  it("an older cluster's backup is used only with --cluster, even if the newest one lacks the point", async () => {
    await cluster.stop("n1");
    const [old = ""] = readdirSync(place.location);
    const nowMs = Date.now();
    /** Fakes a newer cluster's backup with one empty object of this kind, since a listing reads only names. */
    const later = (kind: string): void => {
      mkdirSync(join(place.location, "f".repeat(32), kind), { recursive: true });
      const name = `0000000000000099-99-100000000000-${nowMs + 50_000}-1-00000000`;
      writeFileSync(join(place.location, "f".repeat(32), kind, name), "");
    };
    const refusal = async (...point: string[]): Promise<string> =>
      (await place.run("backup", "fetch", place.location, "shop.snap", ...point)).err;
    later("log");
    expect(await refusal())
      .to.contain(`--cluster ${old}`)
      .and.contain("BACKUP_GAP");
    expect(await place.run("backup", "verify", place.location)).to.include({ code: 1 });
    later("snapshots");
    const between = ["--at", new Date(nowMs + 1).toISOString()];
    expect(await refusal(...between))
      .to.contain(`--cluster ${old}`)
      .and.contain("BACKUP_GAP");
    expect(await exported(place.location, ...between, "--cluster", old.slice(0, 8))).to.deep.equal([
      "orders/3=jam",
    ]);
  });

  it("the backup holds no keys or values in plain text, and neither it nor the status holds its key", async () => {
    const stored = place
      .objects()
      .map((path) => readFileSync(path, "latin1"))
      .join();
    for (const secret of ["secret-cake", "orders/", place.key]) expect(stored).not.to.contain(secret);
    expect(JSON.stringify(await cluster.status("n1"))).not.to.contain(place.key);
  });

  it("`backup verify` refuses a wrong key, and finds the right one on any line of a UTF-8 or UTF-16 file", async () => {
    const other = "ab".repeat(32);
    writeFileSync(place.keyFile, other);
    const wrong = await place.run("backup", "verify", place.location);
    expect([wrong.code, wrong.err.includes("BACKUP_KEY")], wrong.err).to.deep.equal([2, true]);
    const text = `\ufeff# new\r\n${other}\r\n\r\n ${place.key.toUpperCase()} \r\n`;
    for (const encoding of ["utf8", "utf16le"] as const) {
      writeFileSync(place.keyFile, text, encoding);
      expect(await place.run("backup", "verify", place.location)).to.include({ code: 0 });
    }
    writeFileSync(place.keyFile, place.key.slice(1));
    const short = await place.run("backup", "verify", place.location);
    const pasted = await place.run("backup", "verify", place.location, "--backup-key-file", place.key);
    for (const { code, err } of [short, pasted])
      expect([code, err.includes(place.key.slice(1))], err).to.deep.equal([2, false]);
  });

  it("a node keeps serving while the location is missing, reports it, and then catches up without a gap", async () => {
    renameSync(place.location, `${place.location}-away`);
    await client.put("meanwhile", "v");
    await until("the status names the cause", async () => {
      const { backup } = await cluster.status("n1");
      return backup?.failure?.code === "BACKUP_MISSING" && backup.lagMs > 0;
    });
    renameSync(`${place.location}-away`, place.location);
    await shipped(cluster);
    expect(await place.run("backup", "verify", place.location, "--all")).to.include({ code: 0 });
  });

  it("a node starts a new backup when the location has been emptied", async () => {
    rmSync(place.location, { recursive: true });
    mkdirSync(place.location);
    await until(
      "it can be restored",
      async () => (await place.run("backup", "verify", place.location)).code === 0,
    );
    expect(await exported(place.location)).to.deep.equal(["orders/3=jam"]);
  });

  it("`node start --check` checks the backup settings, and leaves nothing in the location", async () => {
    const check = (...more: string[]) =>
      place.run(
        "node",
        "start",
        "--check",
        "--name",
        "n1",
        "--join",
        "--data-dir",
        "n1",
        "--listen-client",
        cluster.endpoint("n1"),
        "--listen-peer",
        cluster.endpoint("n1").replace("127.0.0.1", "localhost"),
        ...more,
      );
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
