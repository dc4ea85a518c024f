import { expect } from "chai";
import { patient, raftkv } from "../support/captured.js";
import type { Captured } from "../support/captured.js";
import { oneNode } from "../support/one-node.js";

const KEYS = 250;

describe("kv del of more keys than the cluster deletes at once", () => {
  const node = oneNode({ maxRangeDeleteKeys: 40 });
  const run = (line: string, input = ""): Promise<Captured> =>
    raftkv(patient(line.split(" ")), { env: { RAFTKV_ENDPOINTS: node.endpoint }, input: Buffer.from(input) });
  const count = async (prefix: string): Promise<number> =>
    Number((await run(`kv range ${prefix} --prefix --count-only`)).out.toString());

  async function fill(prefix: string): Promise<void> {
    const keys = Array.from({ length: KEYS }, (_, at) => ({ key: `${prefix}${1000 + at}`, value: "v" }));
    const lines = [
      { format: "raftkv-export", version: 1, revision: 1, keys: KEYS },
      ...keys,
      { end: true, keys: KEYS },
    ];
    expect(
      (await run("import --batch 25", lines.map((line) => JSON.stringify(line)).join("\n"))).code,
    ).to.equal(0);
  }

  it("is refused with the advice --in-steps, which deletes exactly the range", async () => {
    for (const prefix of ["a.", "a/", "a0"]) await fill(prefix);
    const refused = await run("kv del a/ --prefix");
    expect([refused.code, await count("a/")]).to.deep.equal([5, KEYS]);
    expect(refused.err).to.include("--in-steps").and.include("TOO_LARGE");
    expect((await run("kv del a/ a/1100 --prefix --in-steps")).out.toString()).to.match(
      /^deleted 100, revision/,
    );
    const rest = await run("kv del a/ --prefix --in-steps --json");
    expect(JSON.parse(rest.out.toString())).to.include({ deleted: KEYS - 100 });
    expect([await count("a."), await count("a/"), await count("a0")]).to.deep.equal([KEYS, 0, KEYS]);
    expect((await run("kv del a/ --prefix --in-steps")).code).to.equal(1);
  });

  it("deletes nothing if the range holds a stream, or if --prefix is forgotten", async () => {
    await fill("b/");
    await run("stream append b/log", "record\n");
    expect((await run("kv del b/ --prefix --in-steps")).err)
      .to.include('"b/log"')
      .and.include("RESERVED_KEY");
    expect((await run("kv del b/ --in-steps")).err).to.include("add --prefix");
    expect(await count("b/")).to.equal(KEYS);
  });

  it("narrows a prefix in a transaction, in both forms", async () => {
    await fill("c/");
    await run("kv txn", "\ndel c/ c/1010 --prefix\n");
    await run("kv txn", '{"then":[{"op":"del","prefix":"c/","start":"c/1230"}]}');
    const stray = await run("kv txn", '{"then":[{"op":"del","prefix":"c/","end":"1020"}]}');
    expect(stray.err).to.include("must begin with the prefix");
    expect(await count("c/")).to.equal(KEYS - 30);
  });
});
