import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { failure } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { commandsOnOneNode } from "../support/one-node-commands.js";

describe("input far beyond a limit", () => {
  const { cwd, node, run } = commandsOnOneNode();
  const nested = (levels: number): string =>
    `{"then":[${'{"op":"txn","then":['.repeat(levels - 1)}${"]}".repeat(levels)}`;
  const long = "x".repeat(10 << 20);

  it("is refused by kv txn, which takes as many levels as the cluster", async () => {
    expect(await run(["kv", "txn"], { input: Buffer.from(nested(4)) })).to.include({ code: 0 });
    for (const [input, says] of [
      [nested(5), "more than 4 levels deep (INVALID_ARGUMENT)"],
      [nested(100_000), "more than 4 levels deep (INVALID_ARGUMENT)"],
      [`{"if":${"[".repeat(100_000)}${"]".repeat(100_000)}}`, "nested too deeply"],
      [`\nput k "${long}"\n`, "too long (BAD_INPUT)"],
    ] as const) {
      const { code, err } = await run(["kv", "txn"], { input: Buffer.from(input) });
      expect([code, err.includes(says)], err.slice(0, 200)).to.deep.equal([2, true]);
    }
  });

  it("is refused in a .env file, with its key", async () => {
    writeFileSync(join(cwd(), "a.env"), `A=1\nK="${long}"\n`);
    const { code, err } = await run(["config", "apply", "a.env", "--into", "a/"]);
    expect(err).to.contain('the key "a/K"');
    expect(code).to.equal(5);
  });

  it("is refused under /kv, in the form of its other errors", async () => {
    const answer = await fetch(`http://${node.endpoint}/kv/${"k".repeat(20_000)}`, {
      method: "PUT",
      body: "v",
    });
    expect(answer.status).to.equal(431);
    expect(await answer.json()).to.include({ code: "TOO_LARGE" });
  });

  it("is told the flag of a replicated limit", async () => {
    const settings = { maxAnswerBytes: "1KiB", maxRangeDeleteKeys: 2, maxLeaseKeys: 1 };
    const client = await (await startCluster({ nodes: 1, settings })).connect();
    const lease = await client.lease({ ttlSeconds: 600 });
    for (const key of ["a", "b", "c"]) await client.put(key, "v".repeat(2_000), key === "a" ? { lease } : {});
    for (const [flag, request] of [
      ["--max-answer-bytes", () => client.delete({ start: "a", end: "c" }, { previous: true })],
      ["--max-range-delete-keys", () => client.delete({ start: "a", end: "z" })],
      ["--max-lease-keys", () => client.put("b", "", { lease })],
    ] as const)
      expect((await failure(request())).message).to.contain(flag);
  });
});
