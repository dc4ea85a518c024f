import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect } from "chai";
import { commandsOnOneNode } from "../support/one-node-commands.js";

const hex = (digits: string): Buffer => Buffer.from(digits, "hex");
const utf16 = (text: string): Buffer => Buffer.from(`\uFEFF${text}`, "utf16le");

/** The first bytes of files that users may pass by mistake, each with the advice that the error must contain. */
const FOREIGN: readonly (readonly [advice: string, head: Buffer | string])[] = [
  ["--from-etcd", hex("00000000000000000400000000000000edda0ced0200000000100000")],
  ["zstd -dc", hex("28b52ffd0458")],
  ["xz -dc", hex("fd377a585a000004")],
  ["bzip2 -dc", "BZh91AY&SY"],
  ["unzip", "PK\x03\x04\n\0"],
  ["tar -xf", `${"backup.snap".padEnd(257, "\0")}ustar  \0`],
  ["tar -xf", gzipSync(`${"backup.snap".padEnd(257, "\0")}ustar\x0000`)],
  ["Redis", "REDIS0011"],
  ["curl --fail", "\n<!DOCTYPE html><title>403</title>"],
  ["PowerShell", utf16("raftkv-snapshot crc32=00000000 bytes=9\r\n")],
  ["the report", "saved /backups/-: 3 keys at revision 4, index 9, 700 bytes, from n1\n"],
];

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
    for (const [advice, head] of FOREIGN) {
      save("file", head);
      expect(await refusal("import file"))
        .to.include(advice)
        .and.include("BAD_INPUT");
      expect(await refusal("snapshot inspect -", Buffer.from(head)))
        .to.include(advice)
        .and.include("NOT_A_SNAPSHOT");
    }
    expect(await refusal("snapshot inspect -", Buffer.from("key,value\n"))).to.include("NOT_A_SNAPSHOT");
    expect(await refusal("import", hex("01000000ff0203"))).to.include("binary data");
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
    for (const input of [Buffer.from(JSON.stringify(ETCD)), utf16(JSON.stringify(ETCD, null, 2))])
      expect(await json("import", { input })).to.deep.equal({ keys: 2 });
    const without = (fields: object): Buffer =>
      Buffer.from(JSON.stringify({ header: ETCD.header, ...fields }));
    expect(await refusal("import", without({ kvs: [{ key: "ZS9h" }], count: 1 }))).to.include("--keys-only");
    expect(await refusal("import", without({ count: 3 }))).to.include("--count-only");
    expect(await refusal("import", without({ members: [] }))).to.include("members");
    expect((await run(["import"], { input: without({ ...ETCD, more: true }) })).err).to.include("--limit");
    expect(await must("kv range e/ --prefix --value-encoding hex")).to.equal("e/a\tff00\ne/b\t\n");
  });

  it("queue add reads UTF-16, and commands that expect text point out gzip input", async () => {
    await must("queue add mail -", { input: utf16('{"to":"ann"}\r\n') });
    expect(await json("queue show mail")).to.include({ waiting: 1 });
    for (const line of ["queue add mail", "kv txn"])
      expect(await refusal(line, gzipSync("{}"))).to.include("gzip");
    expect((await run(["stream", "append", "log"], { input: gzipSync("a") })).err).to.include("gzip");
  });
});
