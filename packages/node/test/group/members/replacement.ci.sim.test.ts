import { codeOf, until } from "@raftkv/kit";
import { DATA_DIR, File, pause, simulate } from "@raftkv/kit/sim";
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { expect } from "chai";
import {
  AMPLE_MS,
  AUTO,
  REPLACE_AFTER_MS,
  SLOWLY,
  allVote,
  memberOf,
  probe,
  restartEmpty,
} from "../../support/auto-cluster.js";

const OPTIONS = { settings: AUTO };

const followerOf = (cluster: SimulatedCluster, leader: string): string => cluster.others(leader)[0] ?? "";
const idOf = async (cluster: SimulatedCluster, name: string) => (await memberOf(cluster, name))?.serverId;

/** Keeps a member from catching up, so that it stays a learner. Returns a function that lets it catch up. */
function starve(cluster: SimulatedCluster, name: string): () => void {
  const mends = cluster.others(name).map((other) => cluster.cut(other, name, "bulk"));
  return () => mends.forEach((mend) => mend());
}

const becomesLearner = (cluster: SimulatedCluster, name: string) =>
  until(`${name} is a learner`, async () => (await memberOf(cluster, name))?.role === "learner", SLOWLY);

/** Starts and adds a further member. It gets the founders' --initial-cluster, which does not list it. */
async function grow(cluster: SimulatedCluster, name: string, learner: boolean): Promise<void> {
  cluster.plan(name, { initialCluster: cluster.settings.get("n1")?.initialCluster });
  cluster.launch(name);
  await (await cluster.connect()).members.add(name, { peer: cluster.peer(name), learner });
  await until(`${name} is ready`, async () => (await cluster.page(name, "/ready")).status === 200, SLOWLY);
}

/** Kills a node and flips a bit in its first log segment. */
function damageLog(cluster: SimulatedCluster, name: string): void {
  cluster.kill(name);
  const [first = ""] = cluster
    .files(name, "wal")
    .filter((file) => file.endsWith(".wal"))
    .sort();
  const segment = cluster.machine(name).disk.get(`${DATA_DIR}/wal/${first}`);
  if (segment instanceof File) segment.flip(520, 0);
}

describe("replacing a member with --auto (R30)", () => {
  it("heals a store that is damaged before the new server's log names the other members (S12) @long", () =>
    simulate(OPTIONS, async (cluster, { name: leader }) => {
      const name = followerOf(cluster, leader);
      const feed = starve(cluster, name);
      restartEmpty(cluster, name);
      await becomesLearner(cluster, name);
      const path = `${DATA_DIR}/groups/1/checkpoint`;
      await until(
        "the new server has a store",
        () => cluster.machine(name).disk.find(path) instanceof File,
        SLOWLY,
      );
      await pause(1_000);
      cluster.kill(name);
      (cluster.machine(name).disk.get(path) as File).flip(20, 0);
      cluster.launch(name);
      await pause(1_000);
      feed();
      await allVote(cluster);
    }));

  it("replaces a wiped member after replaceAfterMs, with auth on, and its old disk gets REMOVED", () =>
    simulate(OPTIONS, async (cluster, leader) => {
      const client = await cluster.connect();
      await client.put("k", "v");
      await client.auth.addUser("root", "secret");
      await client.auth.grant("root", "root");
      await client.auth.enable();
      const name = followerOf(cluster, leader.name);
      const [old, { disk }] = [await idOf(cluster, name), cluster.machine(name)];
      restartEmpty(cluster, name);
      await pause(REPLACE_AFTER_MS - 500);
      expect(await idOf(cluster, name)).to.equal(old);
      expect(await probe(cluster, name, "/health")).to.match(/^200 .*"waiting"/);
      expect(await probe(cluster, name, "/voting")).to.match(/^503 /);
      await allVote(cluster);
      expect(await idOf(cluster, name)).to.not.equal(old);
      expect(await cluster.status(name)).to.include({ clusterId: leader.clusterId, keys: 1, voting: true });
      cluster.kill(name);
      cluster.machine(name).disk = disk;
      expect(await cluster.failureOf(name)).to.include({ code: "REMOVED" });
    }));

  it("does not report a wrong address while an empty node waits for the members to redial", () =>
    simulate(OPTIONS, async (cluster, leader) => {
      const name = followerOf(cluster, leader.name);
      cluster.kill(name);
      // The pauses between the members' attempts grow to their maximum.
      await pause(AMPLE_MS);
      restartEmpty(cluster, name);
      const answers: string[] = [];
      for (let i = 0; i < 40; i += 1) {
        await pause(50);
        answers.push(await probe(cluster, name, "/ready").catch(() => "not listening"));
      }
      expect(answers.join()).to.contain("is empty").and.not.contain("does not answer at");
    }));

  it("removes no member that is merely silent, even if an empty node briefly ran in its place", () =>
    simulate({ settings: { ...AUTO, replaceAfterMs: 6_000 } }, async (cluster, leader) => {
      const name = followerOf(cluster, leader.name);
      const { disk } = cluster.machine(name);
      restartEmpty(cluster, name);
      await pause(2_000);
      cluster.kill(name);
      await pause(AMPLE_MS);
      cluster.machine(name).disk = disk;
      expect(await cluster.start(name)).to.deep.include({ members: leader.members });
    }));

  it("gives the new server no vote until it has caught up, and replaces it again if it is wiped @long", () =>
    simulate(OPTIONS, async (cluster, leader) => {
      const name = followerOf(cluster, leader.name);
      const mend = starve(cluster, name);
      restartEmpty(cluster, name);
      await becomesLearner(cluster, name);
      const first = await idOf(cluster, name);
      cluster.kill(leader.name);
      cluster.launch(leader.name);
      await pause(3_000);
      expect(await memberOf(cluster, name)).to.include({ serverId: first, role: "learner", willVote: true });
      restartEmpty(cluster, name);
      mend();
      await allVote(cluster);
      expect(await idOf(cluster, name)).to.not.equal(first);
    }));

  it("replaces one member at a time", () =>
    simulate({ ...OPTIONS, nodes: 5 }, async (cluster, leader) => {
      const [one = "", other = ""] = cluster.others(leader.name);
      const old = await idOf(cluster, other);
      const mend = starve(cluster, one);
      restartEmpty(cluster, one);
      await becomesLearner(cluster, one);
      restartEmpty(cluster, other);
      await pause(AMPLE_MS);
      expect(await idOf(cluster, other)).to.equal(old);
      expect(await probe(cluster, other, "/ready")).to.include(`${one} must get its vote`);
      mend();
      await allVote(cluster);
    }));

  it("replaces a witness only with a witness, and never lets witnesses become half of the voters", () =>
    simulate({ ...OPTIONS, witnesses: 1 }, async (cluster, leader) => {
      const settings = cluster.settings.get("n3") ?? {};
      cluster.configure("n3", {
        witness: false,
        initialCluster: String(settings.initialCluster).replace("/witness", ""),
      });
      restartEmpty(cluster, "n3");
      await pause(AMPLE_MS);
      expect(await probe(cluster, "n3", "/health")).to.match(/^503 .*WRONG_KIND/);
      expect(await cluster.leader()).to.deep.include({ members: leader.members });
      cluster.configure("n3", settings);
      restartEmpty(cluster, "n3");
      await allVote(cluster);
      expect(await memberOf(cluster, "n3")).to.include({ witness: true, role: "voter" });

      // Replacing a data member would leave two voters, one of them the witness.
      const name = followerOf(cluster, (await cluster.leader()).name);
      const old = await idOf(cluster, name);
      restartEmpty(cluster, name);
      await pause(AMPLE_MS);
      expect(await idOf(cluster, name)).to.equal(old);
      expect(await probe(cluster, name, "/ready")).to.match(/^503 .*under a new name/);
    }));

  it("keeps a learner a learner, and does not bring back a member that was removed @long", () =>
    simulate(OPTIONS, async (cluster, leader) => {
      await grow(cluster, "n4", true);
      const old = await idOf(cluster, "n4");
      const removed = followerOf(cluster, leader.name);
      await (await cluster.connect()).members.remove(removed);
      restartEmpty(cluster, "n4", removed);
      await until("n4 is back", async () => (await cluster.page("n4", "/ready")).status === 200, SLOWLY);
      await pause(AMPLE_MS);
      expect(await memberOf(cluster, "n4"))
        .to.include({ role: "learner", willVote: false })
        .and.not.include({ serverId: old });
      expect(await probe(cluster, "n4", "/voting")).to.match(/^503 .*not a voter/);
      expect(await memberOf(cluster, removed)).to.equal(undefined);
      expect(await probe(cluster, removed, "/health")).to.match(/^503 .*raftkv member add/);
    }));

  it("lets no second process under a member's name take its place", () =>
    simulate(OPTIONS, async (cluster, leader) => {
      const name = followerOf(cluster, leader.name);
      const { initialCluster } = cluster.settings.get(name) ?? {};
      cluster.plan("twin", { name, initialCluster, advertisePeer: cluster.peer(name) });
      cluster.launch("twin");
      await pause(AMPLE_MS);
      expect(await probe(cluster, "twin", "/health")).to.match(/^503 .*another process is running/);
      // The twin does not answer at the recorded address, so it does not even replace a member that is down.
      cluster.kill(name);
      await pause(AMPLE_MS);
      expect(await probe(cluster, "twin", "/health")).to.match(/^503 .*does not answer at/);
      expect(await cluster.leader()).to.deep.include({ members: leader.members });
    }));
});

describe("replacing a member where --auto is missing", () => {
  it("leaves it to the operator if the leader runs without --auto", () =>
    simulate({ settings: { ...AUTO, auto: false } }, async (cluster, leader) => {
      const name = followerOf(cluster, leader.name);
      cluster.configure(name, { auto: true });
      restartEmpty(cluster, name);
      await pause(AMPLE_MS);
      expect(await probe(cluster, name, "/health")).to.match(
        /^503 .*leader does not run with --auto.*member replace/,
      );
      await (await cluster.connect()).members.replace(name);
      await allVote(cluster);
    }));

  it("refuses an empty node without --auto until `member replace`, which may be repeated at any step", () =>
    simulate(OPTIONS, async (cluster, leader) => {
      const name = followerOf(cluster, leader.name);
      const { members } = await cluster.connect({ endpoints: [cluster.endpoint(leader.name)] });
      expect(await codeOf(members.replace(name))).to.equal("MEMBER_EXISTS");
      expect(await codeOf(members.replace("n9"))).to.equal("MEMBER_NOT_FOUND");
      cluster.configure(name, { auto: false, join: true });
      restartEmpty(cluster, name);
      await pause(AMPLE_MS);
      expect(await probe(cluster, name, "/health")).to.match(/^503 .*"refused".*member replace/);
      expect(await cluster.leader()).to.deep.include({ members: leader.members });
      const mend = starve(cluster, name);
      await members.replace(name);
      await members.replace(name);
      await becomesLearner(cluster, name);
      const { serverId } = await cluster.status(name);
      await pause(3_000);
      await members.replace(name);
      mend();
      await allVote(cluster);
      expect(await idOf(cluster, name)).to.equal(serverId);
    }));
});

describe("a damaged log with --auto (R32)", () => {
  for (const [what, damage] of [
    ["corrupt", damageLog],
    [
      "missing",
      (cluster, name) => (cluster.kill(name), cluster.machine(name).disk.remove(`${DATA_DIR}/wal`)),
    ],
  ] as [string, typeof damageLog][]) {
    it(`is moved aside with the store if it is ${what}, and the member is replaced`, () =>
      simulate(OPTIONS, async (cluster) => {
        await (await cluster.connect()).put("k", "v");
        const { serverId } = await cluster.status("n2");
        const record = cluster.read("n2", "node.json");
        damage(cluster, "n2");
        cluster.launch("n2");
        await allVote(cluster);
        expect(await cluster.status("n2"))
          .to.include({ keys: 1 })
          .and.not.include({ serverId });
        expect(cluster.read("n2", `damaged-${serverId}/node.json`)).to.equal(record);
        expect(cluster.files("n2", `damaged-${serverId}/groups`)).to.deep.equal(["1"]);
        expect(cluster.files("n2", `damaged-${serverId}/wal`)).to.not.have.length(0);
      }));
  }

  it("stays in place until a majority of the members runs without it", () =>
    simulate(OPTIONS, async (cluster) => {
      await (await cluster.connect()).put("k", "v");
      cluster.kill("n1");
      damageLog(cluster, "n2");
      const files = cluster.files("n2");
      expect(await cluster.failureOf("n2")).to.include({ code: "WAL_CORRUPT", mayPass: true });
      expect(cluster.files("n2")).to.have.members(files);
      for (const name of ["n1", "n2"]) cluster.launch(name);
      await allVote(cluster);
    }));

  it("is moved aside at the next start, if a crash came just after the node gave up its identity", () =>
    simulate(OPTIONS, async (cluster) => {
      const { serverId } = await cluster.status("n2");
      cluster.kill("n2");
      cluster.machine("n2").disk.rename(`${DATA_DIR}/node.json`, `${DATA_DIR}/node.json.damaged`);
      cluster.launch("n2");
      await allVote(cluster);
      expect(cluster.files("n2")).to.include(`damaged-${serverId}`).and.not.include("node.json.damaged");
    }));
});
