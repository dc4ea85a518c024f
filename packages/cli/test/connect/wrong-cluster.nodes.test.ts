import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { writeCluster } from "@raftkv/launcher";
import { directoryForEachTest } from "@raftkv/kit";
import { raftkv } from "../support/captured.js";
import type { Captured } from "../support/captured.js";
import { oneNode } from "../support/one-node.js";

describe("commands in the folder of a stopped local cluster, while a running cluster has its ports", () => {
  const other = oneNode();
  const cwd = directoryForEachTest();

  /** Writes the files that `cluster start` would have left, with the running cluster's client address. */
  const makeCluster = (clusterId: string): void => {
    const directory = join(cwd(), ".raftkv");
    mkdirSync(join(directory, "n1"), { recursive: true });
    writeFileSync(join(directory, "n1", "node.json"), JSON.stringify({ clusterId }));
    const n1 = { name: "n1", client: other.endpoint, peer: "127.0.0.1:1", pid: null, created: true };
    writeCluster(directory, { nodes: [n1], stopRequested: true });
  };
  const here = (line: string): Promise<Captured> => raftkv(line.split(" "), { cwd: cwd() });
  const there = (line: string): Promise<Captured> => here(`${line} --endpoints ${other.endpoint}`);

  it("put, del and snapshot save fail with WRONG_CLUSTER if the cluster ids differ", async () => {
    makeCluster("mine");
    expect((await there("kv put k theirs")).code).to.equal(0);
    for (const line of ["kv put k mine", "kv del k", "snapshot save backup.snap"]) {
      const { code, err } = await here(line);
      expect(err, line).to.match(/ mine.*`raftkv cluster start` resumes it \(WRONG_CLUSTER\)\n$/);
      expect(code, line).to.equal(5);
    }
    expect((await there("kv get k")).out.toString()).to.equal("theirs");
    expect(readdirSync(cwd())).to.deep.equal([".raftkv"]);
  });

  for (const [name, flag] of [
    ["RAFTKV_ENDPOINTS", "--endpoints"],
    ["RAFTKV_CLIENT_DIR", "--endpoints"],
    ["RAFTKV_CLUSTER_ID", "--cluster-id"],
  ] as const)
    it(`an empty ${name} is a usage error, unless ${flag} overrides it`, async () => {
      const [row] = JSON.parse((await there("status --json")).out.toString()) as { clusterId: string }[];
      makeCluster(row?.clusterId ?? "");
      const run = (line: string, env: Record<string, string>) => raftkv(line.split(" "), { cwd: cwd(), env });
      const lines = ["kv put e 1", "status", "health", "top", "snapshot save e", "admin checkpoint", "bench"];
      for (const line of [...lines, "config watch a -- true", "config run a -- true", "register a b"])
        for (const env of [{ [name]: "" }, { RAFTKV_ENDPOINTS: other.endpoint, [name]: " " }]) {
          const { code, err } = await run(line, env);
          expect(err, line).to.contain(`${name} is empty`);
          expect(code, line).to.equal(2);
        }
      expect((await there("kv get e")).code).to.equal(1);
      const value = flag === "--endpoints" ? other.endpoint : row?.clusterId;
      expect(await run(`kv put o 1 ${flag} ${value}`, { [name]: "" })).to.include({ code: 0, err: "" });
    });

  it("put and snapshot save succeed if the cluster ids are equal", async () => {
    const [row] = JSON.parse((await there("status --json")).out.toString()) as { clusterId: string }[];
    makeCluster(row?.clusterId ?? "");
    expect((await here("kv put own 1")).code).to.equal(0);
    expect((await here("snapshot save backup.snap")).code).to.equal(0);
  });
});
