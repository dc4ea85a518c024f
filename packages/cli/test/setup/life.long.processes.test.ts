// The tests run in order on one cluster, each starting from the state that the previous one left.
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { planMachines } from "../support/setup-machines.js";
import type { Machines } from "../support/setup-machines.js";

const ALL_FIVE = ["n1", "n2", "n3", "n4", "n5"];
/** The members that remain after the first test. */
const REMAINING = ["n1", "n4", "n5"];

describe("the life of a cluster from raftkv setup, in which no file is edited by hand (R33)", function () {
  let machines: Machines;
  const writtenKeys: string[] = [];

  before(async () => {
    machines = await planMachines(ALL_FIVE);
    await machines.run(`setup ${machines.setupArgument("n1")}`);
    machines.install("n1");
    await machines.start("n1");
    await machines.run("auth enable --create-root");
    await machines.run("setup client app");
  });

  async function voters(): Promise<string[]> {
    return (await machines.run("member list")).match(/^\w+(?= +voter)/gm) ?? [];
  }

  /** Waits until exactly `names` vote and know a leader. Then writes one more key, and reads all keys so far. */
  async function expectServing(names: readonly string[]): Promise<void> {
    await until(`${names.join()} vote`, async () => {
      const { code, out } = await machines.attempt("status --json");
      const rows = code === 0 ? (JSON.parse(out.toString()) as { leader: string | null }[]) : [];
      const withLeader = rows.filter(({ leader }) => leader !== null);
      return (await voters()).sort().join() === names.join() && withLeader.length === names.length;
    });
    const newKey = `key/${writtenKeys.length}`;
    writtenKeys.push(newKey);
    await machines.run(`kv put ${newKey} v`);
    for (const key of writtenKeys) expect(await machines.run(`kv get ${key}`), key).to.equal("v");
  }

  async function addMember(name: string): Promise<void> {
    await machines.run(`setup member ${machines.setupArgument(name)}`);
    await machines.run(`member add ${name} --peer ${machines.peerAddress(name)}`);
    machines.install(name);
    await machines.start(name);
    await until(`${name} votes`, async () => (await voters()).includes(name));
  }

  async function nextLeaseAndRevision() {
    const { lease } = JSON.parse(await machines.run("lease grant 10m --json")) as { lease: number };
    const { revision } = JSON.parse(await machines.run("kv put token v --json")) as { revision: number };
    return { lease, revision };
  }

  it("grows from one member to three and five, and shrinks to three", async () => {
    for (const name of ["n2", "n3"]) await addMember(name);
    await expectServing(["n1", "n2", "n3"]);
    for (const name of ["n4", "n5"]) await addMember(name);
    await expectServing(ALL_FIVE);
    for (const name of ["n2", "n3"]) await machines.run(`member remove ${name}`);
    await expectServing(REMAINING);
    const endpoints = REMAINING.map((name) => `https://${machines.clientAddress(name)}`).join();
    expect(readFileSync(machines.path("raftkv-setup/clients/app/endpoints"), "utf8")).to.equal(
      `${endpoints}\n`,
    );
    expect(await machines.run("setup refresh")).to.contain("is up to date");
  });

  it("replaces each member that loses its disk", async () => {
    for (const name of REMAINING) {
      await machines.kill(name);
      machines.loseDisk(name);
      await machines.start(name, /has formed/);
      await expectServing(REMAINING);
    }
    expect(machines.clustersEverFormed()).to.equal(1);
  });

  it("waits after the loss of all disks, and is restored with rising tokens and new lease ids", async () => {
    await machines.run("snapshot save backup.snap");
    const old = await nextLeaseAndRevision();
    await machines.kill(...REMAINING);
    // n1 keeps the settings of its founding, which list only itself. n4 loses its whole machine.
    for (const name of REMAINING) machines.loseDisk(name);
    machines.install("n4");
    for (const name of REMAINING) await machines.start(name, /restore a backup|snapshot restore/);
    const early = await machines.attempt(`snapshot restore backup.snap --config ${machines.configOf("n1")}`);
    expect(early.err).to.contain("n1 is running");
    expect((await machines.attempt("kv put second cluster --timeout 4s")).code).to.not.equal(0);
    expect(machines.clustersEverFormed()).to.equal(1);

    await machines.kill(...REMAINING);
    for (const name of REMAINING)
      await machines.run(`snapshot restore backup.snap --control --config ${machines.configOf(name)}`);
    for (const name of REMAINING) await machines.start(name);
    await expectServing(REMAINING);
    expect(machines.clustersEverFormed()).to.equal(2);
    expect(await machines.run("auth status")).to.contain("authentication is on");
    const fresh = await nextLeaseAndRevision();
    expect(fresh.revision).to.be.above(old.revision + 1e10);
    expect(fresh.lease).to.be.above(old.lease + 1e10);
    expect(await machines.run(`kv get key/0 --revision ${old.revision - 1}`)).to.equal("v");
    await machines.run(`admin compact ${fresh.revision}`);
    const leftOvers = readdirSync(machines.path("n1/data")).filter((name) => /restor/.test(name));
    expect(leftOvers).to.deep.equal([]);
  });

  it("reports a member that was restored alone, keeps its old data, and lets it rejoin empty", async () => {
    await machines.kill("n5");
    const { err } = await machines.attempt(
      `snapshot restore backup.snap --config ${machines.configOf("n5")}`,
    );
    const [, oldData = ""] = /is kept in (.+)/.exec(err) ?? [];
    expect(existsSync(join(oldData, "groups/1/checkpoint")), err).to.equal(true);
    await machines.start("n5", /restored from a backup, but n[14] runs in cluster/);

    await machines.kill("n5");
    machines.loseDisk("n5");
    await machines.start("n5", /has formed/);
    await addMember("n2");
    await expectServing(["n1", "n2", "n4", "n5"]);
    expect(machines.clustersEverFormed()).to.equal(2);
  });
});
