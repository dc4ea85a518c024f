// A second raftkv cluster, which serves etcd's API, stands in for etcd. A "follower" is the process of `import
// --follow`. A command's `said` is its output, and `end` its exit code.
import type { Client } from "@raftkv/client";
import { etcdApi } from "@raftkv/etcd";
import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { Command, Program, RAFTKV } from "../long-running/running.js";
import { PATIENTLY } from "../support/captured.js";

describe("import --from-etcd of a prefix", () => {
  let source: Client;
  let target: Client;
  let line = "";

  before(async () => {
    const parts = { protocols: [etcdApi] };
    const from = await startCluster({
      nodes: 1,
      parts,
      settings: { etcdResponseBytes: "16MiB", maxValueBytes: "2MiB" },
    });
    const to = await startCluster({ nodes: 1, parts });
    [source, target] = [await from.connect(), await to.connect()];
    line = `import --endpoints ${to.endpoint("n1")} ${PATIENTLY} --from-etcd ${from.endpoint("n1")} --from-prefix`;
  });

  async function imported(rest: string): Promise<Command> {
    const command = new Command(`${line} ${rest}`, {});
    await command.ended();
    return command;
  }

  async function following(prefix: string): Promise<Program> {
    const program = new Program([...RAFTKV, ...line.split(" "), prefix, "--follow"], {});
    await program.printed(/following/);
    return program;
  }

  const keysOf = async (client: Client, prefix: string): Promise<string[]> =>
    (await client.getRange({ prefix }, { keysOnly: true })).entries.map(({ key }) => key);

  it("copies the prefix's keys and their leases, and leaves the rest of the cluster alone", async () => {
    const [used, other] = [await source.lease({ ttlSeconds: 600 }), await source.lease({ ttlSeconds: 600 })];
    await source.put("a/leased", "", { lease: used });
    for (const key of ["a", "a0"]) await source.put(key, "", { lease: other });
    await target.put("a.own", "");
    await target.stream("a.stream").append([{ body: "" }]);
    expect((await imported("a/")).said).to.match(
      /compacts the whole.*they are equal\nimported 1 key and 1 lease /s,
    );
    expect((await target.leases()).map(({ lease }) => lease)).to.deep.equal([used.id]);

    const { revision } = await target.put("a/extra", "");
    expect((await imported("a/")).said).to.match(/2 keys below "a\/".*NOT_EMPTY/);
    expect((await imported("a/ --replace")).end).to.equal(0);
    expect(await keysOf(target, "a/")).to.deep.equal(["a/leased"]);
    const others = await Promise.all(["a.own", "a", "a0"].map((key) => target.get(key)));
    expect(others.map((found) => found !== null)).to.deep.equal([true, false, false]);
    expect(await target.get("a/extra", { revision }), "the history stays").not.to.equal(null);
  });

  it("refuses an empty prefix, with which --replace would delete everything", async () => {
    expect((await imported(" --replace")).said).to.include("--from-prefix is empty");
  });

  it("--follow ignores writes outside the prefix, and catches up at Ctrl-C without copying again", async () => {
    await source.put("b/goes", "");
    const follower = await following("b/");
    for (const key of ["beside", "b/1", "beside", "b/2"]) {
      await source.put(key, "");
      await target.put("busy", "");
    }
    await until("the keys arrive", () => target.get("b/2"));
    follower.child.kill("SIGSTOP");
    await source.delete("b/goes");
    const { revision } = await source.put("beside", "last");
    follower.child.kill("SIGINT");
    follower.child.kill("SIGCONT");
    expect(await follower.ended(), follower.said).to.equal(0);
    expect(follower.said).to.include(`of etcd's revision ${revision};`).and.not.include("warning");
    expect([await keysOf(target, "b/"), await target.get("beside")]).to.deep.equal([["b/1", "b/2"], null]);
  });

  it("--follow stops with OTHER_WRITER when another client writes under the prefix", async () => {
    await source.put("c/1", "");
    const follower = await following("c/");
    await target.delete("c/1");
    expect(await follower.ended(), follower.said).to.equal(5);
    expect(follower.said).to.match(/below the prefix.*OTHER_WRITER/);
  });

  it("asks for smaller pages when one is refused, and names a key that the cluster does not take", async () => {
    for (let at = 10; at < 28; at += 1) await source.put(`d/${at}`, new Uint8Array(1_000_000));
    await source.put("d/too-large", new Uint8Array(1_900_000));
    expect((await imported("d/")).said).to.match(/^error: the key "d\/too-large": .*TOO_LARGE/m);
    expect(await target.count({ prefix: "d/" })).to.equal(18);
  });
});
