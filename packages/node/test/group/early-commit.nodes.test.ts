import { expect } from "chai";
import { metricOf, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { getRequest, putRequest } from "@raftkv/protocol";
import type { Reply } from "@raftkv/protocol";
import { GatedDisk } from "../support/gated-disk.js";
import { RawClient } from "../support/raw-client.js";

/** Syncs are held back and let go by hand: what is shown is the order of events, whatever the machine's speed. */
describe("whose sync counts for a commit (§10.2.1, C8)", () => {
  let nodes: LocalNodes;
  let leader: string;
  /** The revision at which the test begins. */
  let base: number;
  let key: Buffer;
  const disks = new Map<string, GatedDisk>();
  const disk = (name: string): GatedDisk => disks.get(name) as GatedDisk;

  before(async () => {
    // Nobody seals and nobody campaigns meanwhile: the only syncs are those of the entry.
    nodes = await planCluster({ disk: true, settings: { walSealAfterMs: "60000" } });
    for (const { name } of nodes.options) {
      disks.set(name, new GatedDisk());
      nodes.parts.set(name, { fileSystem: disk(name).fileSystem });
    }
    await nodes.start();
  });
  beforeEach(async () => {
    ({ name: leader, revision: base } = await nodes.start());
    key = Buffer.from(`k${base}`);
    // A node can apply an entry before its own sync of it is done.
    await until("everybody has everything on disk", async () => {
      const queued = await Promise.all(
        nodes.endpoints.map((endpoint) => metricOf(endpoint, "raftkv_wal_queued_appends")),
      );
      return queued.every((count) => count === 0);
    });
  });
  afterEach(() => {
    for (const one of disks.values()) one.release();
  });
  after(() => nodes.close());

  const followers = (): string[] => nodes.names.filter((name) => name !== leader);

  it("the leader's own is not needed: two followers have it, and it is answered before the leader's sync returns", async () => {
    const before = disk(leader).synced;
    disk(leader).holding = true;
    const client = await RawClient.greeted(nodes.endpoint(leader));
    const reply = (await client.ask([putRequest(1, 0, key, Buffer.from("v"))])).get(1);
    expect(reply).to.deep.include({ op: 1, revision: base + 1 });
    // The followers may be done before the leader's write has returned, which its sync follows.
    await until("the leader asks for its sync", () => disk(leader).held > 0);
    expect(disk(leader).held, "the leader's sync was asked for, and has not begun").to.equal(1);
    expect(disk(leader).synced).to.equal(before);
    const read = (await client.ask([getRequest(2, 0, key, true)])).get(2);
    expect(read?.op === 2 && read.value?.toString()).to.equal("v");
    client.close();
  });

  /** Holds back the syncs of `holding`, puts, and shows that nothing is committed until `released` is let go. */
  async function expectHeldUp(holding: readonly string[], released: string): Promise<void> {
    const fast = nodes.names.filter((name) => !holding.includes(name));
    const before = new Map(fast.map((name) => [name, disk(name).synced]));
    for (const name of holding) disk(name).holding = true;
    const writer = await RawClient.greeted(nodes.endpoint(leader));
    let answer: Reply | null = null;
    const answered = writer.ask([putRequest(1, 0, key, Buffer.from("v"))]).then((replies) => {
      answer = replies.get(1) ?? null;
      return answer;
    });
    await until(
      "one has it on disk, and the two others wait for theirs",
      () =>
        fast.every((name) => disk(name).synced > (before.get(name) ?? 0)) &&
        holding.every((name) => disk(name).held > 0),
    );
    // A round of heartbeats goes by: had anything been acknowledged, it would be here before their answers.
    const reader = await RawClient.greeted(nodes.endpoint(leader));
    const read = (await reader.ask([getRequest(1, 0, key, true)])).get(1);
    expect(read).to.deep.include({ op: 2, value: null, revision: base });
    expect(answer).to.equal(null);
    disk(released).release();
    expect(await answered).to.deep.include({ op: 1, revision: base + 1 });
    for (const name of holding) {
      if (name !== released)
        expect(disk(name).held, `${name}'s sync has still not begun`).to.be.greaterThan(0);
    }
    writer.close();
    reader.close();
  }

  it("the leader's own is not enough: with both followers held back nothing is committed, until one of them is done", async () => {
    const [first = "", second = ""] = followers();
    await expectHeldUp([first, second], second);
  });

  it("the leader's own counts once it is done, and not before: with one follower held back too, that one decides", async () => {
    const [first = ""] = followers();
    await expectHeldUp([leader, first], leader);
  });
});
