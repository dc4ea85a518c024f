import { assert } from "chai";
import { rmSync } from "node:fs";
import type { StruckFault } from "@raftkv/chaos";
import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import { Random, temporaryDirectory, until } from "@raftkv/kit";
import { Testbed } from "../testbed/testbed.js";
import { describeEffects, effectsOf, untested } from "./effects.js";
import { partition } from "../nemeses/links.js";
import type { Fault, Nemesis } from "../nemeses/nemesis.js";
import { kill, stop } from "../nemeses/processes.js";

const fault = (kind: string, hadEffect: boolean): StruckFault => ({
  kind,
  label: kind,
  start: 0,
  end: 1,
  hadEffect,
});

describe("the effects of faults", () => {
  const idle = [fault("pause", false), fault("pause", false)];
  const struck = [fault("kill", true), fault("kill", false), ...idle, fault("pause", false)];

  it("are counted by kind, and a kind that had none proves nothing", () => {
    const effects = effectsOf(["kill", "pause", "member"], struck);
    assert.deepEqual(effects, {
      kill: { struck: 2, effective: 1 },
      pause: { struck: 3, effective: 0 },
      member: { struck: 0, effective: 0 },
    });
    assert.equal(describeEffects(effects), "kill 1 of 2, pause 0 of 3; no time for member");
    assert.deepEqual(untested(effects), ["nothing was tested: pause had no effect, 0 of 3"]);
    assert.deepEqual(untested(effectsOf(["kill", "member"], struck)), []);
  });

  it("may be missing by chance where a kind struck once or twice, as in a short run", () => {
    assert.deepEqual(untested(effectsOf(["pause"], idle)), []);
  });

  it("are missed when no fault had its turn, but not when none was wanted", () => {
    assert.deepEqual(untested(effectsOf(["kill", "member"], [])), [
      "nothing was tested: the run was too short for kill, member",
    ]);
    assert.deepEqual(untested(effectsOf([], [])), []);
  });
});

describe("a fault that strikes", () => {
  let dir: string;
  let cluster: Testbed;

  before(async () => {
    dir = temporaryDirectory();
    cluster = await Testbed.start({ nodes: 3, dir, env: LIGHT_NODES, shim: null, disk: null });
    await cluster.processes.settled();
  });
  after(async () => {
    await cluster.close();
    rmSync(dir, { recursive: true, force: true });
  });

  const strike = (nemesis: Nemesis): Promise<Fault> => {
    const { signal } = new AbortController();
    return nemesis.strike({ cluster, random: new Random(1), signal, over: signal });
  };

  it("tells that it harmed nodes that run, and that it met nothing where none does @long", async () => {
    const { names, network } = cluster;
    await until("a majority is up", () => cluster.hasMajority);
    cluster.pause("n1");
    network.setPeer("n2", "n3", { cut: true });
    assert.isFalse(cluster.hasMajority);
    cluster.heal({ dropHeld: false });
    const cut = await strike(partition);
    await until("the cut holds something", async () => (network.held("cut") > 0 ? true : null));
    assert.isTrue(await cut.end(), cut.label);
    assert.isTrue(await (await strike(stop)).end(), "a pause");
    assert.isTrue(await (await strike(kill)).end(), "a kill");

    await cluster.kill(names);
    const others = (name: string): string[] => names.filter((other) => other !== name);
    const isConnected = (name: string): boolean =>
      others(name).some((other) => network.dropPeer(name, other) > 0);
    await until("all connections are gone", async () => (names.some(isConnected) ? null : true));
    assert.isFalse(await (await strike(partition)).end(), "a partition");
    assert.isFalse(await (await strike(stop)).end(), "a pause");
    assert.isFalse(await (await strike(kill)).end(), "a kill");
  });

  it("ends an endless wait when a node exits unasked @long", async () => {
    cluster.start("n1");
    const waited = cluster.unlessBroken(new Promise<never>(() => {})).catch(String);
    await cluster.processes.kill("n1");
    assert.match(await waited, /n1 ended with SIGKILL/);
  });
});
