import { expect } from "chai";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import { GatedDisk } from "../../support/gated-disk.js";

/** While the followers' syncs are held nothing commits, however long one waits: so any deadline shows the same. */
const SHORT = { timeoutMs: 300 };

const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "answered",
    (error: { readonly code: string }) => error.code,
  );

describe("a change of the members that is not committed, and may yet be truncated (R21, C8)", () => {
  const disks = new Map<string, GatedDisk>();
  let nodes: LocalNodes;
  let client: Client;
  let followers: string[];

  before(async () => {
    nodes = await planCluster({ settings: { walSealAfterMs: "60000" } });
    for (const { name } of nodes.options) {
      const disk = new GatedDisk();
      disks.set(name, disk);
      nodes.parts.set(name, { fileSystem: disk.fileSystem });
    }
    await nodes.start();
    client = await nodes.connect();
  });
  beforeEach(async () => {
    await client.put("k", "v");
    await nodes.start();
    const leader = (await nodes.leader()).name;
    followers = [...disks.keys()].filter((name) => name !== leader);
  });
  afterEach(() => {
    for (const disk of disks.values()) disk.release();
  });
  after(() => nodes.close());

  /** Has the leader append the change, asks for the list, and lets it commit only then. */
  async function isToldOnlyOnceCommitted(change: () => Promise<unknown>) {
    const held = followers.map((name) => disks.get(name) as GatedDisk);
    const before = await nodes.leader();
    for (const disk of held) disk.holding = true;
    const first = outcomeOf(change());
    await until(
      "the change is in the leader's log",
      async () => (await nodes.leader()).lastIndex > before.lastIndex,
    );
    const undecided = ["TIMEOUT", "UNAVAILABLE", "OUTCOME_UNKNOWN"];
    // After a stall the node refuses a list whose short deadline has passed, without beginning it.
    const lists = [1, 2].map(() =>
      until("a list is begun", async () => {
        const outcome = await outcomeOf(client.members.list(SHORT));
        return outcome === "OVERLOADED" ? null : outcome;
      }),
    );
    for (const outcome of await Promise.all(lists)) expect(outcome, "a list").to.be.oneOf(undecided);
    const waiting = [client.members.list(), client.members.list()] as const;
    for (const disk of held) disk.release();
    expect(await first).to.equal("answered");
    const [one, other] = await Promise.all(waiting);
    expect(other.map(({ name }) => name)).to.deep.equal(one.map(({ name }) => name));
    return one;
  }

  it("a new member is in no linearizable list", async () => {
    const peer = `127.0.0.1:${(await freePorts(1))[0]}`;
    const listed = await isToldOnlyOnceCommitted(() => client.members.add("n4", { peer }));
    expect(listed.map(({ name }) => name)).to.include("n4");
  });

  for (const kind of ["add", "update"] as const) {
    it(`an ${kind} that is asked for again is not told as done`, async () => {
      const peer = `127.0.0.1:${(await freePorts(1))[0]}`;
      const name = kind === "add" ? "n5" : (followers[0] ?? "");
      const change = (options = {}) => client.members[kind](name, { peer, ...options });
      const { lastIndex } = await nodes.leader();
      for (const follower of followers) (disks.get(follower) as GatedDisk).holding = true;
      await until("the change is in the leader's log", async () => {
        expect(await outcomeOf(change(SHORT))).not.to.equal("answered");
        return (await nodes.leader()).lastIndex > lastIndex;
      });
      expect(await outcomeOf(change({ timeoutMs: 1_000 })), "asked again").not.to.equal("answered");
      for (const disk of disks.values()) disk.release();
      expect((await change()).find((member) => member.name === name)?.peer).to.equal(peer);
    });
  }

  // This one comes last, since it ends a node.
  it("a removal is in no linearizable list", async () => {
    const [leaving = ""] = followers;
    const staying = (await client.members.list()).map(({ name }) => name).filter((name) => name !== leaving);
    const listed = await isToldOnlyOnceCommitted(() => client.members.remove(leaving));
    expect(listed.map(({ name }) => name)).to.have.members(staying);
  });
});
