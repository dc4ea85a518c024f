import { once } from "node:events";
import { readdirSync } from "node:fs";
import { connect, createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { expect } from "chai";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { startCluster } from "@raftkv/kit/cluster";
import { directoryForEachTest, until } from "@raftkv/kit";
import { PATIENTLY, raftkv } from "../support/captured.js";
import type { Captured } from "../support/captured.js";
import { metricsOf } from "../support/metrics.js";

/** A one-node cluster. Its key "who" holds "one" or "two". */
interface Lone {
  readonly cluster: LocalNodes;
  readonly endpoint: string;
  readonly id: string;
}

describe("commands and two clusters (R25)", () => {
  const cwd = directoryForEachTest();
  let one: Lone;
  let two: Lone;

  const run = (
    line: string,
    endpoints: string,
    env: Readonly<Record<string, string>> = {},
  ): Promise<Captured> =>
    raftkv(line.split(" "), { cwd: cwd(), env: { RAFTKV_ENDPOINTS: endpoints, ...env } });
  const both = (): string => `${one.endpoint},${two.endpoint}`;

  async function lone(name: string): Promise<Lone> {
    const cluster = await startCluster({ nodes: 1 });
    const endpoint = cluster.endpoint("n1");
    await run(`kv put who ${name}`, endpoint);
    const [row] = JSON.parse((await run("status --json", endpoint)).out.toString()) as {
      clusterId: string;
    }[];
    return { cluster, endpoint, id: row!.clusterId };
  }

  before(async () => {
    [one, two] = await Promise.all([lone("one"), lone("two")]);
  });

  async function expectMixed(line: string): Promise<void> {
    const { code, err } = await run(line, both());
    expect(err, line).to.include(one.id).and.to.include(two.id).and.to.include("(MIXED_CLUSTERS)");
    expect(code, line).to.equal(2);
  }

  async function expectWrong(line: string, endpoints: string): Promise<void> {
    const { code, err } = await run(`${line} --cluster-id ${one.id}`, endpoints);
    expect(err, line).to.include(one.id).and.to.include(two.id).and.to.include("(WRONG_CLUSTER)");
    expect(code, line).to.equal(5);
  }

  it("endpoints of two clusters fail with MIXED_CLUSTERS, and nothing is written to either", async () => {
    for (const line of ["kv put k v", "kv del who", "kv get who", "member list", "status", "health"])
      await expectMixed(line);
    for (const { endpoint } of [one, two]) {
      expect((await run("kv get k", endpoint)).code).to.equal(1);
      expect((await run("kv get who", endpoint)).code).to.equal(0);
    }
  });

  it("--cluster-id, or else RAFTKV_CLUSTER_ID, selects the cluster; quotes, spaces and case are ignored", async () => {
    const who = async (options: string, variable: string): Promise<string> => {
      const { out, err } = await run(`kv get who${options}`, both(), { RAFTKV_CLUSTER_ID: variable });
      return `${out.toString()}${err}`;
    };
    expect(await who(` --cluster-id ${one.id}`, two.id)).to.equal("one");
    for (const saved of [two.id, `"${two.id}"`, ` ${two.id}\r`, two.id.toUpperCase()])
      expect(await who("", saved), saved).to.equal("two");
    expect(await who("", "")).to.include("RAFTKV_CLUSTER_ID is empty");
    expect((await run("kv get who", both())).err)
      .to.include("--cluster-id")
      .and.to.include("MIXED_CLUSTERS");
    const empty = await raftkv(["kv", "get", "who", "--endpoints", one.endpoint, "--cluster-id", ""]);
    expect(empty.err).to.include("--cluster-id is empty");
    expect(empty.code).to.equal(2);
  });

  it("kv del, status and health fail with WRONG_CLUSTER on a node of another cluster than the named one", async () => {
    for (const line of ["kv del who", "status", "health"]) await expectWrong(line, two.endpoint);
    for (const line of ["status", "health"]) {
      await expectWrong(line, both());
      expect((await run(`${line} --cluster-id ${one.id}`, one.endpoint)).code, line).to.equal(0);
    }
    expect((await run("kv get who", two.endpoint)).out.toString()).to.equal("two");
  });

  it("snapshot save, admin hash and top refuse the wrong cluster", async () => {
    await expectMixed("snapshot save a.snap");
    for (const line of ["snapshot save a.snap", "admin hash", `top --once ${PATIENTLY}`])
      await expectWrong(line, two.endpoint);
    expect(readdirSync(cwd())).to.deep.equal([]);
    expect((await run(`snapshot save a.snap --cluster-id ${two.id}`, both())).code).to.equal(0);
    expect((await run("snapshot inspect a.snap --json", both())).out.toString()).to.include(two.id);
  });

  it("watch, elect and lock fail with WRONG_CLUSTER when another cluster takes over the address", async () => {
    let target = one.endpoint;
    const address = createServer((near) => {
      const far = connect(Number(target.split(":")[1]), "127.0.0.1");
      for (const socket of [near, far]) {
        socket.on("error", () => {}).on("close", () => [near, far].forEach((end) => end.destroy()));
      }
      near.pipe(far).pipe(near);
    });
    await once(address.listen(0, "127.0.0.1"), "listening");
    try {
      const endpoint = `127.0.0.1:${(address.address() as AddressInfo).port}`;
      // This key stays first in the queue of "boss", so the candidate and the lock below keep waiting.
      const lease = Number((await run("lease grant 1h", endpoint)).out.toString());
      await run(`kv put boss/${lease.toString(16)} first --lease ${lease}`, endpoint);
      const lines = ["kv watch k", "elect boss --listen", "elect boss second", "lock boss -- true"];
      const ended = Promise.all(lines.map((line) => run(line, endpoint)));
      const allWait = async (): Promise<boolean> => {
        const metrics = await metricsOf(one.endpoint);
        return Number(/^raftkv_watches\{.*\} (\d+)$/m.exec(metrics)?.[1]) === lines.length;
      };
      await until("all commands wait", allWait);
      target = two.endpoint;
      await one.cluster.kill("n1");
      for (const { code, err } of await ended) {
        expect(err).to.include(one.id).and.to.include(two.id).and.to.include("(WRONG_CLUSTER)");
        expect(code).to.equal(5);
      }
    } finally {
      address.close();
    }
  });
});
