import type { Client, MemberInfo } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { EXIT, exitCodeOf, startNode } from "@raftkv/node";
import type { RawNodeOptions } from "@raftkv/node";
import { expect } from "chai";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { startCluster } from "@raftkv/kit/cluster";
import { STEADY, codeOf, failureOf, joiner, member, newAddress, untilNot } from "./live-nodes.js";

// `joiner` prepares a node without starting it, and returns its peer address. `failureOf` waits for a node to exit.
describe("the members of a live cluster (§4)", () => {
  let nodes: LocalNodes;
  let client: Client;

  async function startOneNode(settings: RawNodeOptions = {}): Promise<void> {
    nodes = await startCluster({ nodes: 1, settings });
    client = await nodes.connect({ endpoints: [nodes.endpoint("n1")] });
  }

  beforeEach(() => startOneNode());

  /** Retries, because a voter that was busy for an election timeout temporarily counts as dead. */
  function remove(name: string): Promise<void> {
    return untilNot("QUORUM_AT_RISK", () => client.members.remove(name));
  }

  function untilVoter(name: string): Promise<MemberInfo> {
    return until(`${name} votes`, async () => {
      const found = await listed(name);
      return found?.role === "voter" ? found : null;
    });
  }

  async function addVoter(name: string, settings: RawNodeOptions = {}): Promise<void> {
    const peer = await joiner(nodes, name, settings);
    await client.members.add(name, { peer });
    await nodes.launch(name);
    await untilVoter(name);
  }

  async function listed(name: string): Promise<MemberInfo | undefined> {
    return member(await client.members.list(), name);
  }

  /** Transfers to `to`, or to any other voter. On a busy machine an attempt can go wrong, so this retries. */
  function transferLeadership(to?: string): Promise<{ from: string; to: string }> {
    return until("leadership is handed over", async () => {
      const before = await nodes.leader();
      const leader = await client.members.transferLeadership(to === undefined ? {} : { to });
      // A further election spoils the attempt. An earlier, aborted transfer may take effect late, or another node may
      // win because the named target was slow to sync its vote.
      const elections = (await nodes.leader()).term - before.term;
      const isUndisturbed = to === undefined ? elections === 1 : leader.name === to || elections <= 1;
      return isUndisturbed ? { from: before.name, to: leader.name } : null;
    });
  }

  it("a new node catches up and becomes a voter, whether it is added or started first (R22, R25)", async () => {
    for (let at = 0; at < 20; at += 1) await client.put(`k${at}`, "v");
    const peer = await joiner(nodes, "n2");
    const added = await client.members.add("n2", { peer });
    expect(member(added, "n2")).to.include({ role: "unstarted", willVote: true, serverId: null, peer });
    await nodes.launch("n2");
    await untilVoter("n2");

    const third = await joiner(nodes, "n3");
    await nodes.launch("n3");
    await client.members.add("n3", { peer: third });
    await untilVoter("n3");
    await client.put("last", "v");
    await until("all three hold the same", async () => {
      const all = await nodes.statuses(true);
      return new Set(all.map(({ hash, revision }) => `${revision} ${hash}`)).size === 1 ? all : null;
    });
  });

  it("members and their addresses survive a restart of all, and an address can be updated (R21)", async () => {
    await addVoter("n2");
    await addVoter("n3");
    for (const name of ["n1", "n2", "n3"]) await nodes.stop(name);
    await nodes.launch("n1");
    await nodes.launch("n2");
    await nodes.leader();
    await client.members.update("n3", { peer: await newAddress(nodes, "n3") });
    await nodes.launch("n3");
    await until("n3 is alive", async () => (await listed("n3"))?.alive === true);
  });

  it("a removed member ends, says why, and does not start again; its name can be given to another (R25)", async () => {
    await addVoter("n2");
    await addVoter("n3");
    await remove("n3");
    const error = await failureOf(nodes, "n3");
    expect(error?.message).to.contain("n3 was removed");
    expect(exitCodeOf(error)).to.equal(EXIT.removed);
    expect(await startNode(nodes.option("n3")).catch((failure: unknown) => exitCodeOf(failure))).to.equal(
      EXIT.removed,
    );
    expect((await client.members.list()).map(({ name }) => name)).to.deep.equal(["n1", "n2"]);
    const peer = await joiner(nodes, "n3", { dataDir: `${nodes.dir}/n3-again` });
    await client.members.add("n3", { peer });
    await nodes.launch("n3");
    await untilVoter("n3");
  });

  it("a member that was away when it was removed is told when it comes back (R25)", async () => {
    await addVoter("n2");
    await addVoter("n3");
    await nodes.stop("n3");
    await remove("n3");
    await nodes.launch("n3");
    expect(exitCodeOf(await failureOf(nodes, "n3"))).to.equal(EXIT.removed);
  });

  it("a leader that is removed hands over first, and ends; clients that knew it alone go on", async () => {
    await addVoter("n2");
    await addVoter("n3");
    const { name } = await nodes.leader();
    await remove(name);
    expect(exitCodeOf(await failureOf(nodes, name))).to.equal(EXIT.removed);
    expect((await client.put("after", "v")).revision).to.be.above(0);
  });

  it("moves leadership to the member that is named, and says why when it cannot (R20)", async () => {
    await addVoter("n2");
    await addVoter("n3");
    for (const to of ["n2", "n3", "n1", "n1"]) {
      expect((await transferLeadership(to)).to).to.equal(to);
      expect((await client.put("k", to)).revision).to.be.above(0);
    }
    const free = await transferLeadership();
    expect(free.to).not.to.equal(free.from);
    expect(await codeOf(client.members.transferLeadership({ to: "n9" }))).to.equal("MEMBER_NOT_FOUND");
  });

  it("refuses a removal that leaves no living majority, and that of the last voter even if forced", async () => {
    // A new leader assumes that every member is alive and would allow these removals, so avoid elections.
    await nodes.close();
    await startOneNode(STEADY);
    expect(await codeOf(client.members.remove("n1"))).to.equal("QUORUM_AT_RISK");
    expect(await codeOf(client.members.remove("n1", { force: true }))).to.equal("QUORUM_AT_RISK");
    await addVoter("n2", STEADY);
    await addVoter("n3", STEADY);
    const follower = (await nodes.leader()).name === "n3" ? "n2" : "n3";
    await nodes.stop(follower);
    await until("it counts as gone", async () => (await listed(follower))?.alive === false);
    const { name: leader } = await nodes.leader();
    const other = ["n1", "n2", "n3"].find((name) => name !== leader && name !== follower) ?? "";
    expect(await codeOf(client.members.remove(other))).to.equal("QUORUM_AT_RISK");
    expect(await codeOf(client.members.remove(leader))).to.equal("QUORUM_AT_RISK");
    await client.members.remove(follower);
    expect((await client.put("k", "v")).revision).to.be.above(0);
  });

  it("gives a learner that lags, or is not there, no vote (R22)", async () => {
    const peer = await joiner(nodes, "n2");
    await client.members.add("n2", { peer, learner: true });
    expect(await codeOf(client.members.promote("n2"))).to.equal("MEMBER_LAGS");
    await nodes.launch("n2");
    await until("n2 is met", async () => (await listed("n2"))?.role === "learner");
    await nodes.stop("n2");
    await until("n2 counts as gone", async () => (await listed("n2"))?.alive === false);
    expect(await codeOf(client.members.promote("n2"))).to.equal("MEMBER_LAGS");
    await Promise.all(Array.from({ length: 1_200 }, (_, at) => client.put(`k${at}`, "v")));
    const lag = (await listed("n2"))?.lag ?? 0;
    expect(lag).to.be.above(0);
    await nodes.launch("n2");
    await until("n2 is promoted", async () => (await codeOf(client.members.promote("n2"))) === "done");
    expect(await listed("n2")).to.include({ role: "voter" });
  });

  it("does each change once, however often it is asked for, and refuses another one of the same name", async () => {
    const peer = await joiner(nodes, "n2");
    await client.members.add("n2", { peer });
    await client.members.add("n2", { peer });
    expect(await codeOf(client.members.add("n2", { peer: "127.0.0.1:1" }))).to.equal("MEMBER_EXISTS");
    expect(await codeOf(client.members.add("n9", { peer }))).to.equal("MEMBER_EXISTS");
    expect(await codeOf(client.members.add("n 2", { peer: "127.0.0.1:1" }))).to.equal("INVALID_ARGUMENT");
    expect(await codeOf(client.members.remove("n9"))).to.equal("MEMBER_NOT_FOUND");
    await client.members.remove("n2");
    expect((await client.members.list()).map(({ name }) => name)).to.deep.equal(["n1"]);
    // Concurrent changes are applied one at a time.
    const names = ["a", "b", "c", "d"];
    await Promise.all(names.map((name, at) => client.members.add(name, { peer: `127.0.0.1:${at + 1}` })));
    expect((await client.members.list()).map(({ name }) => name)).to.deep.equal(["n1", ...names]);
  });
});
