// Vitals are a member's report on itself, which the console shows: its status, samples of its recent load, and "marks"
// for events such as elections. Any member can gather the vitals of all.
import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import type { MemberVitals } from "@raftkv/node";
import { expect } from "chai";
import { clientsOf } from "../../dist/service/node-service.js";
import { put, write } from "../support/service-calls.js";
import { asProtocol, outrunStopped, putMany } from "../support/simulated.js";

type Answered = Extract<MemberVitals, { state: "answered" }>;

const ask = (cluster: SimulatedCluster, name: string, seconds = 600) =>
  cluster.inNode(name, (_node, service) => service.vitals(seconds));
const states = (all: readonly MemberVitals[]) =>
  Object.fromEntries(all.map(({ name, state }) => [name, state]));
const answered = (all: readonly MemberVitals[]) =>
  all.filter((one): one is Answered => one.state === "answered");
const marks = (all: readonly MemberVitals[]) =>
  answered(all).flatMap(({ vitals }) => vitals.marks.map(({ text }) => text));
const sum = (counts: readonly number[]): number => counts.reduce((total, count) => total + count, 0);
const writes = ({ vitals }: Answered): number => sum(vitals.samples.flatMap(({ writeTimes }) => writeTimes));
const othersOf = (cluster: SimulatedCluster, name: string) =>
  cluster.names.filter((other) => other !== name) as [string, string];

describe("Service.vitals", () => {
  it("counts a forwarded write only at its client's member, and returns only the requested seconds", () =>
    simulate({ nodes: 3 }, async (cluster, leader) => {
      const [follower, idle] = othersOf(cluster, leader.name);
      await putMany(cluster, 20);
      for (const key of ["a", "b", "c"])
        await asProtocol(cluster, follower, (connection) => write(connection, put(key)));
      await pause(5_000);
      const all = answered(await ask(cluster, idle));
      expect(all[0]?.name).to.equal(idle);
      const counted = Object.fromEntries(all.map((one) => [one.name, writes(one)]));
      expect(counted).to.deep.equal({ [leader.name]: 20, [follower]: 3, [idle]: 0 });
      expect(answered(await ask(cluster, idle, 2)).map(writes)).to.deep.equal([0, 0, 0]);
    }));

  it("counts linearizable and serializable reads, but times only the linearizable ones", () =>
    simulate({ nodes: 1 }, async (cluster) => {
      const client = await cluster.connect();
      await client.get("key");
      await client.get("key", { consistency: "serializable" });
      for await (const kv of client.range({ prefix: "" })) expect.fail(`${kv.key} exists`);
      await pause(2_000);
      const samples = answered(await ask(cluster, "n1")).flatMap(({ vitals }) => vitals.samples);
      expect(sum(samples.map(({ reads }) => reads))).to.equal(3);
      expect(sum(samples.flatMap(({ readTimes }) => readTimes))).to.equal(2);
    }));

  it("reports why a dead leader is unreachable, marks the election, and works without a majority", () =>
    simulate({ nodes: 3 }, async (cluster, leader) => {
      const [asking, other] = othersOf(cluster, leader.name);
      await pause(1_500);
      cluster.kill(leader.name);
      const next = await cluster.leader();
      await pause(2_000);
      const all = await ask(cluster, asking);
      expect(all.find(({ name }) => name === leader.name))
        .to.have.property("reason")
        .that.includes("ECONNREFUSED");
      expect(marks(all)).to.include(`${next.name} was elected in term ${next.term}`);
      cluster.kill(other);
      await pause(2_000);
      expect(states(await ask(cluster, asking))).to.deep.equal({
        [asking]: "answered",
        [other]: "unreachable",
        [leader.name]: "unreachable",
      });
    }));

  it("reports a member as late if its response is lost, and works on a witness", () =>
    simulate({ nodes: 3, witnesses: 1 }, async (cluster) => {
      await until("all answer the witness", async () => answered(await ask(cluster, "n3")).length === 3);
      cluster.cut("n2", "n1", "snapshot");
      expect(states(await ask(cluster, "n1"))).to.deep.equal({ n1: "answered", n2: "late", n3: "answered" });
    }));

  it("refreshes the store's size, which is otherwise measured once a minute", () =>
    simulate({ nodes: 1, settings: { checkpointEntries: 10 } }, async (cluster) => {
      const storeBytes = async () => answered(await ask(cluster, "n1"))[0]?.vitals.status.history?.storeBytes;
      await pause(21_000);
      await putMany(cluster, 100, 1_000);
      await pause(1_000);
      const before = await storeBytes();
      await pause(1_000);
      expect(await storeBytes()).to.be.above(before ?? Infinity);
    }));

  it("lets clientsOf name the members that are down as missing", () =>
    simulate({ nodes: 3 }, async (cluster) => {
      await pause(2_000);
      const missing = async () =>
        (await cluster.inNode("n1", (_node, service) => clientsOf(service))).missing;
      expect(await missing()).to.deep.equal([]);
      cluster.kill("n3");
      expect(await missing()).to.deep.equal(["n3"]);
    }));

  it("measures a member's clock error, and converts its marks to the asking node's clock", () =>
    simulate({ nodes: 3 }, async (cluster) => {
      cluster.kill("n2");
      cluster.machine("n2").wallErrorMs += 3_600_000;
      await cluster.start("n2");
      await pause(4_000);
      const all = answered(await ask(cluster, "n1"));
      const [own, wrong] = ["n1", "n2"].map((name) => all.find((one) => one.name === name));
      expect(wrong?.clockAheadMs).to.be.closeTo(3_600_000, 1_000);
      expect(wrong?.vitals.marks[0]?.second).to.be.closeTo(own?.vitals.marks[0]?.second ?? 0, 30);
      expect(marks(all).filter((text) => text.endsWith("found a wrong clock"))).to.have.length.above(0);
    }));

  it("marks a restarted member's snapshot, but not an election from before its start", () =>
    simulate(
      { nodes: 3, settings: { walSegmentBytes: "16KiB", checkpointEntries: 50, logKeepEntries: 10 } },
      async (cluster, leader) => {
        const [follower] = othersOf(cluster, leader.name);
        await cluster.stop(follower);
        await outrunStopped(cluster);
        await cluster.start(follower);
        await pause(2_000);
        const own = (await ask(cluster, follower)).slice(0, 1);
        expect(marks(own)).to.deep.equal([`${follower} started`, `${follower} installed a snapshot`]);
      },
    ));
});
