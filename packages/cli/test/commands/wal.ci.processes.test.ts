import { spawnSync } from "node:child_process";
import { readFileSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import { expect } from "chai";
import { PATIENCE_MS, closeWithTest, temporaryDirectory } from "@raftkv/kit";
import { raftkv } from "../support/captured.js";
import { oneNodeArguments } from "../support/one-node.js";
import { RAFTKV, startCommand } from "../support/process.js";

const VALUE_BYTES = 900;

/** One line of `wal dump --json`. */
interface Frame {
  readonly file: string;
  readonly offset: number;
  readonly length: number;
  readonly type: string;
  readonly checksum: string;
}

/** The leader's own commands, such as its settings, are shorter than the values that the tests put. */
const isPut = ({ length, type }: Frame): boolean => type === "command" && length > VALUE_BYTES;
const linesOf = (text: string): string[] => text.trim().split("\n");

/** Plans a node with small segments, whose data directory is "d" in a new folder. */
async function setUp() {
  const cwd = temporaryDirectory();
  closeWithTest({ close: () => rmSync(cwd, { recursive: true, force: true }) });
  const plan = await oneNodeArguments("16KiB");
  const walDir = join(cwd, "d", "wal");
  const segments = (): string[] =>
    readdirSync(walDir)
      .filter((name) => name.endsWith(".wal"))
      .sort();

  async function startProcess(...flags: readonly string[]): Promise<void> {
    const node = startCommand([...plan.start, ...flags], cwd);
    const close = (): Promise<unknown> => {
      node.child.kill("SIGKILL");
      return node.ended();
    };
    closeWithTest({ close });
    await node.printed(/leader in term/);
  }

  /** Puts one value after the other, so that each is a batch of its own. */
  async function putValues(count: number, afterEvery25?: () => Promise<void>): Promise<void> {
    const client = await connect({ endpoints: [plan.endpoint], sessions: false, timeoutMs: PATIENCE_MS });
    for (let i = 0; i < count; i += 1) {
      await client.put(`k${i}`, "v".repeat(VALUE_BYTES));
      if (i % 25 === 24) await afterEvery25?.();
    }
    await client.close();
  }

  async function wal(...args: string[]) {
    const { code, err, out } = await raftkv(["wal", ...args], { cwd });
    return { code, err, out: out.toString() };
  }

  const dumpFrames = async (): Promise<Frame[]> =>
    linesOf((await wal("dump", "d", "--json")).out).map((line) => JSON.parse(line) as Frame);
  const startNode = () => plan.startHere(cwd);
  return { cwd, walDir, segments, startNode, startProcess, putValues, wal, dumpFrames };
}

describe("raftkv wal", () => {
  it("verify and dump work beside a running node, given its data directory or its wal folder", async () => {
    const { cwd, dumpFrames, putValues, startNode, wal } = await setUp();
    await startNode();
    await putValues(20);

    for (const dir of ["d", "d/wal", join(cwd, "d")]) {
      const { code, err, out } = await wal("verify", dir);
      expect(err).to.equal("");
      expect(out).to.match(/^clean: \d segments, \d+ bytes, \d+ batches, 2\d entries, last position \d+\n/);
      expect(out).to.match(/\ngroup 1: entries 1 to 2\d, term 1\n$/);
      expect(code).to.equal(0);
    }

    const frames = await dumpFrames();
    expect(frames.filter(isPut)).to.have.length(20);
    for (const frame of frames.filter(({ type }) => type === "command")) {
      // A frame begins with its length and its checksum, of four bytes each.
      const bytes = readFileSync(frame.file);
      const length = bytes.readUInt32LE(frame.offset);
      const checksumHex = bytes.readUInt32LE(frame.offset + 4).toString(16);
      expect(frame).to.include({ length, checksum: `0x${checksumHex.padStart(8, "0")}`, group: 1, term: 1 });
    }
    expect(frames.map(({ type }) => type)).to.include.members([
      "hardState",
      "base",
      "noop",
      "seal",
      "command",
    ]);
  });

  it("dump prints a stopped node's log in columns, honours --from, and changes no file", async () => {
    const { putValues, segments, startNode, wal, walDir } = await setUp();
    const node = await startNode();
    await putValues(12);
    await node.close();
    const contents = (): string[] =>
      segments().map((name) => `${name} ${readFileSync(join(walDir, name), "hex")}`);
    const contentsBefore = contents();

    const [heading, ...rows] = linesOf((await wal("dump", "d")).out);
    expect(heading).to.match(/^FILE +OFFSET +LENGTH +POSITION +GROUP +INDEX +TERM +TYPE +CHECKSUM$/);
    expect(rows[0]).to.match(/^0{15}1\.wal +512 .* seal +0x[0-9a-f]{8}$/);

    const positionOf = (row: string): number => Number(row.split(/ +/)[3]);
    const lastPosition = positionOf(rows.at(-1) ?? "");
    const from = lastPosition - 3;
    const [, ...lastRows] = linesOf((await wal("dump", "d", "--from", String(from))).out);
    expect(lastRows).to.deep.equal(rows.filter((row) => positionOf(row) >= from));
    expect(lastRows.length).to.be.within(4, 12);

    const verified = await wal("verify", "d", "--json");
    expect(verified.code).to.equal(0);
    expect(JSON.parse(verified.out)).to.include({ lastPosition, tornTail: null });
    expect(contents()).to.deep.equal(contentsBefore);
  });

  it("verify exits with 0 for a torn tail, and with 1 for damage, naming the file and offset", async () => {
    const { dumpFrames, putValues, startNode, wal } = await setUp();
    const node = await startNode();
    await putValues(30);
    await node.kill();
    const frames = await dumpFrames();
    const firstPut = frames.find(isPut);
    const last = frames.at(-1);
    if (last === undefined || firstPut === undefined) throw new Error("the log is empty");

    // Segments are preallocated, so a torn write leaves zeros. A file that ends inside a batch would be damaged.
    writeFileSync(last.file, readFileSync(last.file).fill(0, last.offset + 5));
    const torn = await wal("verify", "d");
    expect(torn.out).to.match(/\ntorn tail: .*\.wal at byte \d+, expected .*, found /);
    expect(torn.code).to.equal(0);

    const bytes = readFileSync(firstPut.file);
    const insidePut = firstPut.offset + 60;
    bytes.writeUInt8(bytes.readUInt8(insidePut) ^ 1, insidePut);
    writeFileSync(firstPut.file, bytes);
    for (const command of ["verify", "dump"]) {
      const { code, err } = await wal(command, "d");
      expect(err).to.match(
        /^error: .*\.wal is damaged at byte \d+: expected .*, found .* \(WAL_CORRUPT\)\n$/s,
      );
      expect(err).to.contain(firstPut.file);
      const reportedOffset = Number(/at byte (\d+)/.exec(err)?.[1]);
      expect(reportedOffset).to.be.within(firstPut.offset - 200, firstPut.offset);
      expect(code).to.equal(1);
    }
    const json = await wal("verify", "d", "--json");
    expect(JSON.parse(json.err)).to.have.nested.include({ "error.code": "WAL_CORRUPT", "error.exitCode": 1 });
  });

  it("verify succeeds while another process appends to the log and compacts it", async () => {
    const { putValues, segments, startProcess, wal, walDir } = await setUp();
    await startProcess("--checkpoint-entries", "20", "--log-keep-entries", "5");
    let verifications = 0;
    const verify = async (): Promise<void> => {
      expect(await wal("verify", "d")).to.include({ err: "", code: 0 });
      verifications += 1;
    };
    await Promise.all([putValues(250, verify), putValues(250, verify)]);
    expect(verifications).to.equal(2 * (250 / 25));
    expect(segments()[0], "the log was cut meanwhile").to.not.equal("0000000000000001.wal");
    expect(statSync(join(walDir, "LOCK")).size).to.be.above(0);
  });

  it("dump ends when the reader of its pipe goes away", async () => {
    const { cwd, putValues, startNode } = await setUp();
    const node = await startNode();
    await putValues(3);
    await node.close();
    const piped = spawnSync("sh", ["-c", '"$@" wal dump d | head -1', "sh", process.execPath, ...RAFTKV], {
      cwd,
    });
    expect(piped.stdout.toString()).to.match(/^FILE/);
  });
});
