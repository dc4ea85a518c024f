import { until } from "@raftkv/kit";
import { DATA_DIR, pause, simulate } from "@raftkv/kit/sim";
import type { File, SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { exitCodeOf } from "../../../dist/base/errors.js";

const WAL = `${DATA_DIR}/wal`;

/** Stores a key, stops the cluster, and makes a file of each named member unreadable. */
async function spoil(cluster: SimulatedCluster, names: string[], ending: string): Promise<File[]> {
  await (await cluster.connect()).put("key", "value");
  await cluster.settled();
  for (const name of cluster.names) await cluster.stop(name);
  return names.flatMap((name) => {
    const { disk } = cluster.machine(name);
    const files = disk
      .paths()
      .filter((path) => path.endsWith(ending))
      .map((path) => disk.get(path) as File);
    return files.map((file) => Object.assign(file, { unreadableAt: file.size - 1 }));
  });
}

function exitCodesOf(cluster: SimulatedCluster): number[] {
  const codes: number[] = [];
  cluster.onFailed = (_name, error) => void codes.push(exitCodeOf(error));
  return codes;
}

async function expectIntact(cluster: SimulatedCluster): Promise<void> {
  await cluster.start();
  expect((await (await cluster.connect()).get("key"))?.text()).to.equal("value");
  for (const status of await cluster.converged()) expect(status).to.include({ healing: null, keys: 1 });
}

describe("a file of the store that cannot be read (S23)", () => {
  for (const ending of [".table", "/checkpoint", "/CURRENT"]) {
    it(`heals: ${ending}`, () =>
      simulate({}, async (cluster) => {
        expect(await spoil(cluster, ["n1"], ending)).not.to.have.length(0);
        await expectIntact(cluster);
      }));

    it(`costs no store if it strikes all members and passes: ${ending}`, () =>
      simulate({}, async (cluster) => {
        const files = await spoil(cluster, cluster.names, ending);
        const codes = exitCodesOf(cluster);
        for (const name of cluster.names) cluster.launch(name);
        await pause(25_000);
        expect(codes, "while the error lasts").to.deep.equal([]);
        for (const file of files) file.unreadableAt = null;
        await until("all have ended", () => codes.length === 3);
        expect(codes).to.deep.equal([74, 74, 74]);
        await expectIntact(cluster);
      }));
  }

  it("is read again in a moment, if the reader can wait", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const files = await spoil(cluster, ["n1"], ".table");
      cluster.launch("n1");
      await pause(1_500);
      for (const file of files) file.unreadableAt = null;
      await expectIntact(cluster);
    }));

  it("ends a member that has used up its healings, with a code that asks for no restart", () =>
    simulate({ settings: { maxHealings: 1 } }, async (cluster) => {
      await spoil(cluster, ["n1"], ".table");
      await expectIntact(cluster);
      const codes = exitCodesOf(cluster);
      const { disk } = cluster.machine("n1");
      for (const path of disk.paths().filter((one) => one.endsWith(".table")))
        (disk.get(path) as File).unreadableAt = 0;
      await Promise.allSettled([cluster.request("n1", "GET /v1/status?hash=true")]);
      await until("it has ended", () => codes.length > 0);
      expect(codes).to.deep.equal([76]);
    }));

  it("ends the only member with a code that asks for a restart", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const files = await spoil(cluster, ["n1"], ".table");
      const error = await cluster.failureOf("n1");
      expect(exitCodeOf(error)).to.equal(74);
      expect(error.message).to.include(".table");
      for (const file of files) file.unreadableAt = null;
      await expectIntact(cluster);
    }));
});

describe("an error that passes while node.json is read (R32)", () => {
  it("asks for a restart, and retires no member", () =>
    simulate({}, async (cluster) => {
      const files = await spoil(cluster, ["n1"], "/node.json");
      const error = await cluster.failureOf("n1");
      expect(exitCodeOf(error)).to.equal(74);
      expect(error.message).to.include("node.json");
      for (const file of files) file.unreadableAt = null;
      await expectIntact(cluster);
    }));
});

describe("a node whose log leaves its place (W16)", () => {
  it("writes no further checkpoint", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      await (await cluster.connect()).put("key", "value");
      const { disk } = cluster.machine("n1");
      const checkpoint = cluster.read("n1", "groups/1/checkpoint");
      const codes = exitCodesOf(cluster);
      for (const path of disk.paths(WAL)) disk.replaceByCopy(path);
      await Promise.allSettled([cluster.post("n1", "/v1/admin/checkpoint")]);
      await until("it has ended", () => codes.length > 0);
      expect(codes).to.deep.equal([74]);
      expect(cluster.read("n1", "groups/1/checkpoint")).to.equal(checkpoint);
      await expectIntact(cluster);
    }));

  it("holds a write back, and goes on, if the log is back in a moment", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const client = await cluster.connect();
      const { disk } = cluster.machine("n1");
      disk.rename(WAL, `${WAL}~`);
      const put = client.put("key", "value").then(() => "acknowledged");
      expect(await Promise.race([put, pause(100).then(() => "held")])).to.equal("held");
      disk.rename(`${WAL}~`, WAL);
      await put;
      await expectIntact(cluster);
    }));
});
