import type { Client } from "@raftkv/client";
import { startCluster } from "@raftkv/kit/cluster";
import type { Cluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { PATIENTLY } from "../support/captured.js";
import { Command } from "./running.js";

type Line = Readonly<Record<string, unknown>>;

describe("the errors and warnings of raftkv import and kv txn", () => {
  let cluster: Cluster;
  let root: Client;

  before(async () => {
    cluster = await startCluster({
      nodes: 1,
      settings: { passwordCost: 10, maxKeyBytes: 300, maxValueBytes: 2_000 },
    });
    const { auth } = await cluster.connect();
    for (const user of ["root", "app"]) await auth.addUser(user, "secret");
    await auth.grant("root", "root");
    await auth.addRole("app");
    await auth.allow("app", "readwrite", { prefix: "app/" });
    await auth.grant("app", "app");
    await auth.enable();
    root = await cluster.connect({ user: "root", password: "secret" });
    writeFileSync(join(cluster.dir, "password"), "secret");
  });

  async function run(line: string, input: string | Buffer): Promise<Command> {
    const env = {
      RAFTKV_ENDPOINTS: cluster.endpoint("n1"),
      RAFTKV_USER: "root",
      RAFTKV_PASSWORD_FILE: join(cluster.dir, "password"),
    };
    const command = new Command(`${line} ${PATIENTLY}`, env);
    command.input.end(input);
    await command.ended();
    return command;
  }

  /** Imports `lines`, wrapped in a header and an end line. `further` adds fields to the header. */
  function imported(lines: readonly Line[], options = "", further: Line = {}): Promise<Command> {
    const count = (field: string): number => lines.filter((line) => field in line).length;
    const [keys, streams, records] = [count("value"), count("stream"), count("seq")];
    const head = { format: "raftkv-export", version: 2, revision: 1, keys, ...further };
    const all = [head, ...lines, { end: true, keys, streams, records }];
    return run(`import${options}`, all.map((line) => `${JSON.stringify(line)}\n`).join(""));
  }

  /** Returns 250 keys, with `odd` as the one that lands on line 139 of the export. */
  const around = (odd: Line): Line[] =>
    Array.from({ length: 250 }, (_, at) => (at === 137 ? odd : { key: `app/${at}`, value: "x" }));

  for (const [what, odd, options, said] of [
    [
      "a value that is too large",
      { key: "app/big", value: "x".repeat(2_001) },
      "",
      /the key "app\/big" \(line 139\): .*TOO_LARGE/,
    ],
    [
      "a key that is too long",
      { key: "k".repeat(301), value: "" },
      "",
      /the key "k{200}…" \(line 139\): .*TOO_LARGE/,
    ],
    [
      "a key that is not the user's",
      { keyBase64: "/wE=", value: "" },
      " --user app",
      /the key 0xff01 \(line 139\): .*PERMISSION_DENIED/,
    ],
    [
      "a time to live that is too long",
      { key: "app/t", value: "", ttlMs: 2 ** 52 },
      "",
      /the key "app\/t" \(line 139\): /,
    ],
    [
      "a key among a stream's",
      { key: "held\0x", value: "" },
      "",
      /the key "held\\u0000x" \(line 139\): .*RESERVED_KEY/,
    ],
  ] as const) {
    it(`names ${what}, and imports neither its batch nor later ones`, async () => {
      await root.stream("held").create();
      const { end, said: text } = await imported(around(odd), options);
      expect(text).to.match(said);
      expect(end).not.to.equal(0);
      expect([await root.get("app/136"), await root.get("app/249")]).to.deep.equal([null, null]);
    });
  }

  it("names the stream or the record that the cluster refuses", async () => {
    const record = (seq: number, body: string): Line => ({ seq, timestampMs: Date.now(), body });
    const large = await imported([
      { stream: "big", first: 5 },
      record(5, "a"),
      record(6, "b".repeat(2_000_000)),
    ]);
    expect(large.said).to.match(/^error: record 6 of the stream "big": .*TOO_LARGE/);
    expect((await imported([{ stream: "theirs" }], " --user app")).said).to.match(
      /^error: the stream "theirs": /,
    );
  });

  it("warns once of each field that it ignores, in every kind of line", async () => {
    const { end, said } = await imported(
      [
        { key: "a", value: "1", ttlSeconds: 60 },
        { key: "b", value: "2", ttlSeconds: 60, keepMs: 1 },
        { stream: "s", keepDays: 7 },
        { seq: 0, timestampMs: Date.now(), body: "", header: {} },
      ],
      "",
      { prefix: "x/" },
    );
    const told = [...said.matchAll(/^warning: line (\d) has the field "(\w+)"/gm)].map(
      ([, line, name]) => `${line} ${name}`,
    );
    expect(told).to.deep.equal(["1 prefix", "2 ttlSeconds", "3 keepMs", "4 keepDays", "5 header"]);
    expect(said).to.match(/"ttlSeconds".* known fields are .*ttlMs/);
    expect(end).to.equal(0);
  });

  it("has no warning for what an export writes", async () => {
    await root.put("all/key", Uint8Array.of(255), { ttlSeconds: 600 });
    const stream = root.stream("all/stream");
    await stream.append([{ body: Uint8Array.of(255), headers: { a: "b" } }]);
    await stream.create({
      keepMs: 1e9,
      keepBytes: 1e9,
      keepRecords: 9,
      deleteEmptyMs: 1e9,
      requireFence: true,
    });
    await stream.fence("fence");
    const { said } = await run("export all/ --prefix", "");
    const lines = said.split("\n").filter((line) => line.startsWith("{"));
    expect((await run("import", lines.join("\n"))).said).to.equal(
      "imported 1 key and 1 stream with 1 record\n",
    );
  });

  it("appends a compressed file line by line only with --verbatim", async () => {
    const gzip = gzipSync("a line");
    expect((await run("stream append zipped", gzip)).said).to.match(/^error: .*--verbatim.*BAD_INPUT/);
    expect(await root.count({ prefix: "zipped" })).to.equal(0);
    await run("stream append zipped --verbatim", gzip);
    expect(await root.count({ prefix: "zipped" })).to.be.above(0);
  });

  it("refuses a transaction's operand that is null, as from a variable that was not set", async () => {
    const compare = { key: "none", target: "version", relation: "=", operand: null };
    const { said } = await run("kv txn", JSON.stringify({ if: [compare] }));
    expect(said).to.match(/^error: .*if\[0\]: operand is missing/);
  });

  it("refuses operandBase64 if the comparison's target is not the value", async () => {
    const compare = { key: "none", target: "version", relation: "=", operand: 0, operandBase64: "AQ==" };
    const { said } = await run("kv txn", JSON.stringify({ then: [{ op: "txn", if: [compare] }] }));
    expect(said).to.match(/^error: .*then\[0\]\.if\[0\]: operandBase64 is given/);
  });
});
