import type { Client } from "@raftkv/client";
import { PEER_PORT, simulate } from "@raftkv/kit/sim";
import type { Machine, SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import { codeOf } from "@raftkv/kit";
import { expectEqual } from "../support/simulated.js";

type Moves = Readonly<Record<string, Machine>>;

const peerOn = ({ address }: Machine): string => `${address}:${PEER_PORT}`;
const newMachines = (cluster: SimulatedCluster, ...names: string[]): Moves =>
  Object.fromEntries(names.map((name) => [name, cluster.newMachine(name)]));

/** Puts the disks of stopped members into other machines, where those members start from now on. */
function move(cluster: SimulatedCluster, moves: Moves): void {
  const carried = Object.entries(moves).map(([name, machine]) => ({
    name,
    machine,
    disk: cluster.machine(name).disk,
  }));
  for (const { disk, machine, name } of carried) {
    machine.disk = disk;
    cluster.machines.set(name, machine);
    cluster.configure(name, {
      init: false,
      listenClient: cluster.endpoint(name),
      listenPeer: cluster.peer(name),
    });
  }
}

async function expectAllToFollow(cluster: SimulatedCluster, client: Client): Promise<void> {
  await expectEqual(cluster, (await client.put("latest", "v")).revision);
}

describe("a running member whose address is changed (R21)", () => {
  it("keeps leading, because the others use its old address until the new one answers", () =>
    simulate({}, async (cluster, { name, term }) => {
      const [client, machine] = [await cluster.connect(), cluster.newMachine(name)];
      await client.members.update(name, { peer: peerOn(machine) });
      await expectAllToFollow(cluster, client);
      expect(await cluster.leader()).to.include({ name, term });
      await cluster.stop(name);
      move(cluster, { [name]: machine });
      cluster.launch(name);
      await expectAllToFollow(cluster, client);
    }));

  it("stays reachable after a mistyped address, so that a cluster of two can correct it", () =>
    simulate({ nodes: 2 }, async (cluster, { name }) => {
      const [follower = ""] = cluster.others(name);
      const [client, machine] = [await cluster.connect(), cluster.newMachine(follower)];
      await client.members.update(follower, { peer: peerOn(cluster.newMachine("mistyped")) });
      await expectAllToFollow(cluster, client);
      // Even after a restart, the follower is found at its old address.
      await cluster.stop(follower);
      await cluster.start(follower);
      await expectAllToFollow(cluster, client);
      await client.members.update(follower, { peer: peerOn(machine) });
      await cluster.stop(follower);
      move(cluster, { [follower]: machine });
      await cluster.start(follower);
      await expectAllToFollow(cluster, client);
    }));
});

describe("members that come back with their data under other addresses (R25)", () => {
  /**
   * Kills and moves the members, and shows that each can then lead, and is found by a client that knows only another.
   * `list` is their `--initial-cluster`: with the new addresses, as it was, or left out.
   */
  async function comeBack(
    cluster: SimulatedCluster,
    moves: Moves,
    list: "new" | "old" | "none",
  ): Promise<void> {
    const { names } = cluster;
    const writer = await cluster.connect();
    const { revision } = await writer.put("k", "before");
    await writer.close();
    for (const name of names) cluster.kill(name);
    move(cluster, moves);
    const listed =
      list === "new" ? names.map((name) => `${name}=${cluster.peer(name)}`).join(",") : undefined;
    for (const name of names)
      cluster.configure(name, list === "old" ? { init: false } : { init: false, initialCluster: listed });
    await cluster.start();
    for (const [at, name] of names.entries()) {
      const client = await cluster.connect({ endpoints: [cluster.endpoint(names.at(at - 1) ?? "")] });
      await client.members.transferLeadership({ to: name });
      await expectAllToFollow(cluster, client);
      expect((await cluster.leader()).name).to.equal(name);
      expect((await client.get("k"))?.modRevision).to.equal(revision);
      await client.close();
    }
  }

  async function updateAll(cluster: SimulatedCluster): Promise<void> {
    const client = await cluster.connect();
    for (const name of cluster.names) await client.members.update(name, { peer: cluster.peer(name) });
    expect((await client.members.list()).map(({ peer }) => peer)).to.deep.equal(
      cluster.names.map((name) => cluster.peer(name)),
    );
    // All members must get the change. One that missed it, and then moved without a list, could find nobody.
    await expectAllToFollow(cluster, client);
    await client.close();
  }

  it("find each other by --initial-cluster when all have moved, and need it no more after `member update`", () =>
    simulate({}, async (cluster) => {
      await comeBack(cluster, newMachines(cluster, "n1", "n2", "n3"), "new");
      await updateAll(cluster);
      await comeBack(cluster, {}, "none");
    }));

  it("find each other without a list if one has not moved, before and after `member update`", () =>
    simulate({}, async (cluster) => {
      await comeBack(cluster, newMachines(cluster, "n2", "n3"), "none");
      await updateAll(cluster);
      await comeBack(cluster, newMachines(cluster, "n1", "n2"), "none");
    }));

  it("can swap their addresses, with the new list or the old one, and be updated to them", () =>
    simulate({}, async (cluster) => {
      const of = (name: string): Machine => cluster.machine(name);
      await comeBack(cluster, { n2: of("n3"), n3: of("n2") }, "new");
      await updateAll(cluster);
      await comeBack(cluster, { n1: of("n2"), n2: of("n3"), n3: of("n1") }, "old");
      await updateAll(cluster);
      // Only a member that runs at another member's address may take it.
      const { members } = await cluster.connect();
      expect(await codeOf(members.update("n1", { peer: cluster.peer("n2") }))).to.equal("MEMBER_EXISTS");
    }));
});
