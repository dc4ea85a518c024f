import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect } from "chai";
import { commandsOnOneNode } from "../../support/one-node-commands.js";

const hex = (digits: string): Buffer => Buffer.from(digits, "hex");
const utf16 = (text: string): Buffer => Buffer.from(`\uFEFF${text}`, "utf16le");

const ETCD_DATABASE = hex("00000000000000000400000000000000edda0ced0200000000100000");

/** The form that etcdctl 3.4 prints: a key with a value, one with an empty value, and one with a lease. */
const ETCD = {
  header: { cluster_id: 1, member_id: 2, revision: 4, raft_term: 2 },
  kvs: [
    { key: "ZS9h", create_revision: 2, mod_revision: 2, version: 1, value: "/wA=" },
    { key: "ZS9i", create_revision: 3, mod_revision: 3, version: 1 },
    { key: "ZS9j", create_revision: 4, mod_revision: 4, version: 1, value: "MQ==", lease: 7e18 },
  ],
  count: 3,
};

describe("input files of another format than the command expects", () => {
  const { cwd, json, must, run } = commandsOnOneNode();
  const save = (name: string, bytes: Buffer | string): void => writeFileSync(join(cwd(), name), bytes);
  const refusal = async (line: string, input?: Buffer): Promise<string> => {
    const { code, err } = await run(line.split(" "), input === undefined ? {} : { input });
    expect(code, line).not.to.equal(0);
    return err;
  };
  const snapshot = async (): Promise<Buffer> => {
    await must("kv put k v");
    await must("snapshot save backup");
    return readFileSync(join(cwd(), "backup"));
  };

  it("import and snapshot inspect recognize the format, and suggest the command for it", async () => {
    expect(await refusal("import", ETCD_DATABASE)).to.match(/--from-etcd.*BAD_INPUT/);
    expect(await refusal("snapshot inspect -", ETCD_DATABASE)).to.match(/--from-etcd.*NOT_A_SNAPSHOT/);
    expect(await refusal("snapshot inspect -", Buffer.from("key,value\n"))).to.include("NOT_A_SNAPSHOT");
    expect(await refusal("import", hex("01000000ff0203"))).to.include("not UTF-8 text");
    const damaged = (await snapshot()).fill(0, 0, 20);
    expect(await refusal("snapshot inspect -", damaged)).to.include("SNAPSHOT_DAMAGED");
    expect(await refusal("import backup")).to.include("raftkv snapshot restore");
    expect(await refusal("snapshot inspect -", gzipSync(await must("export")))).to.include("raftkv import");
    mkdirSync(join(cwd(), "data"));
    save("data/node.json", "{}");
    expect(await refusal("import data")).to.include("a node's data directory");
  });

  it("import and snapshot inspect read gzip files, and refuse truncated ones", async () => {
    const packed = gzipSync(await snapshot());
    save("packed", packed);
    const { digest } = await json("snapshot inspect backup");
    expect(await json("snapshot inspect packed")).to.include({ digest, file: "packed" });
    expect(await refusal("snapshot inspect -", packed.subarray(0, -4))).to.include("SNAPSHOT_DAMAGED");
    expect(
      await refusal("snapshot inspect -", readFileSync(join(cwd(), "backup")).subarray(0, -9)),
    ).to.include("standard input is damaged");
    const exported = gzipSync(await must("export k"));
    expect(await json("import", { input: exported })).to.deep.equal({ keys: 1 });
    expect(await refusal("import", exported.subarray(0, -4))).to.include("cut off");
  });

  it("import reads etcdctl's JSON output, unless it lacks the values", async () => {
    for (const input of [
      Buffer.from(JSON.stringify(ETCD)),
      Buffer.from(`\uFEFF${JSON.stringify(ETCD, null, 2)}`),
    ])
      expect(await json("import", { input })).to.deep.equal({ keys: 2 });
    const without = (fields: object): Buffer =>
      Buffer.from(JSON.stringify({ header: ETCD.header, ...fields }));
    expect(await refusal("import", without({ kvs: [{ key: "ZS9h" }], count: 1 }))).to.include("--keys-only");
    expect(await refusal("import", without({ count: 3 }))).to.include("--count-only");
    expect(await refusal("import", without({ members: [] }))).to.include("members");
    expect((await run(["import"], { input: without({ ...ETCD, more: true }) })).err).to.include("--limit");
    expect(await must("kv range e/ --prefix --value-encoding hex")).to.equal("e/a\tff00\ne/b\t\n");
  });

  it("commands that expect text refuse UTF-16, and point out gzip input", async () => {
    for (const line of ["queue add mail", "kv txn", "stream append log", "import", "import --format env"])
      for (const input of [utf16("{}\r\n"), utf16("\n"), utf16("{}").swap16(), utf16("{}").subarray(2)])
        expect(await refusal(line, input), line).to.match(/save it as UTF-8.*BAD_INPUT/);
    for (const line of ["queue add mail", "kv txn"])
      expect(await refusal(line, gzipSync("{}"))).to.include("gzip");
    expect((await run(["stream", "append", "log"], { input: gzipSync("a") })).err).to.include("gzip");
  });
});
