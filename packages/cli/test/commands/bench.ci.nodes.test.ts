import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { DiskBudget } from "@raftkv/chaos/load";
import { PATIENTLY, raftkv } from "../support/captured.js";

const MIB = 1024 * 1024;

describe("raftkv bench", () => {
  async function prepare() {
    const cluster = await startCluster({ nodes: 1, settings: { statusAccess: "root" } });
    const client = await cluster.connect();
    const bench = (line: string) =>
      raftkv(["bench", PATIENTLY, "--endpoints", cluster.endpoint("n1"), ...line.split(" ")], {
        input: Buffer.from("secret"),
      });
    const loaded = () =>
      until("the bench writes", async () => (await client.count({ prefix: "bench-" })) > 1);
    return { bench, client, cluster, loaded };
  }

  it("passes across a restart, and leaves only the keys of others", async () => {
    const { bench, client, cluster } = await prepare();
    const { revision } = await client.put("bench-mine", "x");
    const running = bench("--time 1100ms --json");
    await until("the bench writes", async () => (await cluster.status("n1")).revision > revision + 1);
    await cluster.kill("n1");
    await cluster.start("n1");
    const { code, out } = await running;
    const lines = String(out)
      .trim()
      .split("\n")
      .map((line) => JSON.parse(line) as object);
    expect(lines[0]).to.include({ leader: "n1" });
    expect(lines.at(-1)).to.include({ verdict: "passed", reason: null });
    expect([code, await client.count({ prefix: "" }), await client.leases()]).to.deep.equal([0, 1, []]);
  });

  it("measures a put however slowly it runs, and does not stop a later undelete", async () => {
    const { bench, client } = await prepare();
    const since = new Date();
    await client.put("orders/1", "open");
    expect(String((await bench("--time 50ms --rate 1")).out)).to.match(/^1 puts .*^PASSED/ms);
    await client.delete("orders/1");
    expect(await client.undelete({ prefix: "" }, { since })).to.deep.include({ keys: ["orders/1"] });
  });

  it("exits with 3, and blames nobody, if its lease ends", async () => {
    const { bench, client, loaded } = await prepare();
    const running = bench("--time 1h");
    await loaded();
    await client.revokeLease((await client.getRange({ prefix: "bench-" })).entries[0]?.lease ?? 0);
    const { code, out } = await running;
    expect(String(out)).to.match(/^INCOMPLETE: .*lease/m);
    expect(code).to.equal(3);
  });

  it("works for a user with one prefix, and writes little if it may not see the disks", async () => {
    const { bench, client } = await prepare();
    const { auth } = client;
    await auth.addRole("team");
    await auth.allow("team", "readwrite", { prefix: "team/" });
    for (const user of ["root", "team"]) {
      await auth.addUser(user, "secret");
      await auth.grant(user, user);
    }
    await auth.enable();
    const login = "--user team --password-file -";
    expect((await bench(login)).err).to.match(/give a --prefix.*PERMISSION_DENIED/);
    expect((await bench(`${login} --prefix team/ --time 50ms`)).code).to.equal(0);
    const { code, out } = await bench(`${login} --prefix team/ --time 1h --value-size 1MiB`);
    expect(String(out)).to.contain("31 puts").and.contain("may not see how much disk space is free");
    expect(code).to.equal(3);
  });

  it("keeps to the small disk of a member that is down", async () => {
    const budget = new DiskBudget();
    const large = { name: "n1", diskFreeBytes: 100_000 * MIB };
    await budget.refresh(async () => [large, { name: "n2", diskFreeBytes: 1_000 * MIB }]);
    await budget.refresh(async () => [large]);
    expect(budget.spend(500 * MIB)).to.contain("the disk of n2");
  });

  it("exits with 1 if the cluster goes back to before its start", async () => {
    const { bench, cluster, loaded } = await prepare();
    const [data, copy] = [cluster.dataDir("n1"), join(temporaryDirectory(), "copy")];
    await cluster.stop("n1");
    cpSync(data, copy, { recursive: true });
    await cluster.start("n1");
    const running = bench("--time 1h");
    await loaded();
    await cluster.kill("n1");
    rmSync(data, { recursive: true });
    cpSync(copy, data, { recursive: true });
    await cluster.start("n1");
    const { code, out } = await running;
    expect(String(out)).to.match(/^FAILED: writes were lost/m);
    expect(code).to.equal(1);
  });

  it("leaves half of a disk that its members share, and writes nothing to one that is low", async () => {
    const budget = new DiskBudget();
    const freeBytes = (): number => 1_000 * MIB - 6 * budget.spentBytes;
    const members = (diskLow: "inodes" | null) => async () =>
      ["n1", "n2", "n3"].map((name) => ({ name, diskFreeBytes: freeBytes(), diskLow }));
    await budget.refresh(members("inodes"));
    expect(budget.spend(1)).to.contain("the disk of n1");
    for (let second = 0; second < 20; second++) {
      await budget.refresh(members(null));
      for (let puts = 0; puts < 1_000; puts++) budget.spend(MIB);
    }
    expect(freeBytes() / MIB).to.be.within(500, 520);
  });
});
