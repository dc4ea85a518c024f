import { spawnSync } from "node:child_process";
import { readFileSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import type { RunningNode } from "@raftkv/node";
import { expect } from "chai";
import { PATIENCE_MS } from "@raftkv/kit";
import { raftkv } from "../support/captured.js";
import { oneNodeArguments } from "../support/one-node.js";
import { RAFTKV, startCommand } from "../support/process.js";
import { temporaryDirectory } from "../support/temporary.js";

describe("raftkv wal", () => {
  let endpoint = "";
  /** Stops the node that the current test has started. */
  let stop = (): Promise<unknown> => Promise.resolve();

  afterEach(() => stop());
  // This must follow the `afterEach` above, so that the node stops before its directory is removed.
  const cwd = temporaryDirectory();

  async function start(): Promise<RunningNode> {
    const plan = await oneNodeArguments("16KiB");
    ({ endpoint } = plan);
    const node = await plan.startHere(cwd());
    stop = () => node.close();
    return node;
  }

  async function startProcess(...more: readonly string[]): Promise<void> {
    const plan = await oneNodeArguments("16KiB");
    ({ endpoint } = plan);
    const node = startCommand([...plan.start, ...more], cwd());
    stop = () => {
      node.child.kill("SIGKILL");
      return node.ended();
    };
    await node.printed(/leader in term/);
  }

  /** One put after the other, so that each is a batch of its own; `between` runs once in a while. */
  async function put(count: number, between: () => Promise<void> = () => Promise.resolve()): Promise<void> {
    const client = await connect({ endpoints: [endpoint], sessions: false, timeoutMs: PATIENCE_MS });
    for (let i = 0; i < count; i += 1) {
      await client.put(`k${i}`, "v".repeat(900));
      if (i % 25 === 24) await between();
    }
    await client.close();
  }

  const wal = (): string => join(cwd(), "d", "wal");
  const segments = (): string[] =>
    readdirSync(wal())
      .filter((name) => name.endsWith(".wal"))
      .sort();

  it("verify and dump work beside a running node, given its data directory or its wal folder", async () => {
    await start();
    await put(20);
    for (const dir of ["d", "d/wal", join(cwd(), "d")]) {
      const { code, err, out } = await raftkv(["wal", "verify", dir], { cwd: cwd() });
      expect(err).to.equal("");
      expect(out.toString()).to.match(
        /^clean: \d segments, \d+ bytes, \d+ batches, 2\d entries, last position \d+\n/,
      );
      expect(out.toString()).to.match(/\ngroup 1: entries 1 to 2\d, term 1\n$/);
      expect(code).to.equal(0);
    }
    const listed = await raftkv(["wal", "dump", "d", "--json"], { cwd: cwd() });
    const rows = listed.out
      .toString()
      .trim()
      .split("\n")
      .map((text) => JSON.parse(text) as Record<string, unknown>);
    const commands = rows.filter((row) => row["type"] === "command");
    // The leader's own commands, such as its settings, are short.
    expect(commands.filter((row) => Number(row["length"]) > 900)).to.have.length(20);
    for (const row of commands) {
      const bytes = readFileSync(String(row["file"]));
      const offset = Number(row["offset"]);
      expect(bytes.readUInt32LE(offset), "the frame's own length stands there").to.equal(row["length"]);
      expect(
        `0x${bytes
          .readUInt32LE(offset + 4)
          .toString(16)
          .padStart(8, "0")}`,
      ).to.equal(row["checksum"]);
      expect(row).to.include({ group: 1, term: 1 });
    }
    expect(new Set(rows.map((row) => row["type"]))).to.include.members([
      "hardState",
      "base",
      "noop",
      "seal",
      "command",
    ]);
    await stop();
  });

  it("dump prints a stopped node's log in columns, honours --from, and changes no file", async () => {
    await start();
    await put(12);
    await stop();
    const contents = (): string[] =>
      segments().map((name) => `${name} ${readFileSync(join(wal(), name), "hex")}`);
    const before = contents();
    const all = (await raftkv(["wal", "dump", "d"], { cwd: cwd() })).out.toString().trim().split("\n");
    expect(all[0]).to.match(/^FILE +OFFSET +LENGTH +POSITION +GROUP +INDEX +TERM +TYPE +CHECKSUM$/);
    expect(all[1]).to.match(/^0{15}1\.wal +512 .* seal +0x[0-9a-f]{8}$/);
    const last = Number(all.at(-1)?.split(/ +/)[3]);
    const some = await raftkv(["wal", "dump", "d", "--from", String(last - 3)], { cwd: cwd() });
    const shown = some.out.toString().trim().split("\n").slice(1);
    expect(shown).to.deep.equal(all.slice(1).filter((row) => Number(row.split(/ +/)[3]) >= last - 3));
    expect(shown.length).to.be.within(4, 12);
    const { code, out } = await raftkv(["wal", "verify", "d", "--json"], { cwd: cwd() });
    expect(code).to.equal(0);
    expect(JSON.parse(out.toString())).to.include({ lastPosition: last, tornTail: null });
    expect(contents()).to.deep.equal(before);
  });

  it("verify exits with 0 for a torn tail, and with 1 for damage, naming the file and offset", async () => {
    const node = await start();
    await put(30);
    await node.kill();
    const rows = (await raftkv(["wal", "dump", "d", "--json"], { cwd: cwd() })).out
      .toString()
      .trim()
      .split("\n");
    const places = rows.map(
      (text) => JSON.parse(text) as { file: string; offset: number; length: number; type: string },
    );
    const last = places.at(-1);
    // Finds the first put. The leader's own commands are shorter, and may come before it.
    const first = places.find((place) => place.type === "command" && place.length > 500);
    if (last === undefined || first === undefined) throw new Error("the log is empty");
    // Segments are preallocated, so a torn write leaves zeros. A file that ends inside a batch would be damaged.
    const tail = readFileSync(last.file);
    writeFileSync(last.file, tail.fill(0, last.offset + 5));
    const torn = await raftkv(["wal", "verify", "d"], { cwd: cwd() });
    expect(torn.out.toString()).to.match(/\ntorn tail: .*\.wal at byte \d+, expected .*, found /);
    expect(torn.code).to.equal(0);
    const bytes = readFileSync(first.file);
    bytes[first.offset + 60] = (bytes[first.offset + 60] ?? 0) ^ 1;
    writeFileSync(first.file, bytes);
    for (const command of ["verify", "dump"]) {
      const { code, err } = await raftkv(["wal", command, "d"], { cwd: cwd() });
      expect(err).to.match(
        /^error: .*\.wal is damaged at byte \d+: expected .*, found .* \(WAL_CORRUPT\)\n$/s,
      );
      expect(err).to.contain(first.file);
      expect(Number(/at byte (\d+)/.exec(err)?.[1])).to.be.within(first.offset - 200, first.offset);
      expect(code).to.equal(1);
    }
    const json = await raftkv(["wal", "verify", "d", "--json"], { cwd: cwd() });
    expect(JSON.parse(json.err)).to.have.nested.include({ "error.code": "WAL_CORRUPT", "error.exitCode": 1 });
  });

  it("verify succeeds while another process appends to the log and compacts it", async () => {
    await startProcess("--checkpoint-entries", "20", "--log-keep-entries", "5");
    let looks = 0;
    const verify = async (): Promise<void> => {
      const { code, err } = await raftkv(["wal", "verify", "d"], { cwd: cwd() });
      expect(err).to.equal("");
      expect(code).to.equal(0);
      looks += 1;
    };
    await Promise.all([put(250, verify), put(250, verify)]);
    expect(looks).to.equal(20);
    expect(segments()[0], "the log was cut meanwhile").to.not.equal("0000000000000001.wal");
    expect(statSync(join(wal(), "LOCK")).size).to.be.above(0);
  });

  it("dump ends when the reader of its pipe goes away", async () => {
    await start();
    await put(3);
    await stop();
    const piped = spawnSync("sh", ["-c", '"$@" wal dump d | head -1', "sh", process.execPath, ...RAFTKV], {
      cwd: cwd(),
    });
    expect(piped.stdout.toString()).to.match(/^FILE/);
  });
});
