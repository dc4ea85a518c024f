import { copyFileSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { connect } from "@raftkv/client";
import { exitCodeOf } from "@raftkv/node";
import { expect } from "chai";
import { PATIENCE_MS } from "@raftkv/kit";
import { raftkv } from "../support/captured.js";
import { oneNodeArguments } from "../support/one-node.js";
import type { OneNodePlan } from "../support/one-node.js";
import { startCommand } from "../support/process.js";
import type { CommandProcess } from "../support/process.js";
import { temporaryDirectory } from "../support/temporary.js";

const IN_USE = 75;
const DAMAGED = 76;

describe("one writer at a time, with processes of their own (W6)", () => {
  const started: CommandProcess[] = [];
  let plan: OneNodePlan;

  beforeEach(async () => {
    plan = await oneNodeArguments();
  });

  afterEach(async () => {
    for (const node of started.splice(0)) await end(node, "SIGKILL");
  });
  // Behind it: hooks run in their order, and a node that runs writes on.
  const cwd = temporaryDirectory();

  function start(args = plan.start): CommandProcess {
    const node = startCommand(args, cwd());
    started.push(node);
    return node;
  }

  async function serving(): Promise<CommandProcess> {
    const node = start();
    await node.printed(/leader in term/);
    return node;
  }

  async function end(node: CommandProcess, signal: NodeJS.Signals): Promise<void> {
    node.child.kill(signal);
    await node.ended();
  }

  /** A second process on the directory of `holder`. */
  async function expectRefused(holder: CommandProcess, args: string[]): Promise<void> {
    const second = start(args);
    expect(await second.ended()).to.equal(IN_USE);
    expect(second.output()).to.match(
      new RegExp(`error: the log in .* is in use by process ${holder.child.pid} \\(`),
    );
  }

  it("the second exits naming the first, on other ports or the same, also while that is stopped; after kill -9 it starts at once", async () => {
    const first = await serving();
    await expectRefused(first, (await oneNodeArguments()).start);
    first.child.kill("SIGSTOP");
    await expectRefused(first, plan.start);
    first.child.kill("SIGCONT");
    const client = await connect({ endpoints: [plan.endpoint], timeoutMs: PATIENCE_MS });
    await client.put("k", "still the first's");
    await client.close();
    await end(first, "SIGKILL");
    const second = await serving();
    const reader = await connect({ endpoints: [plan.endpoint], timeoutMs: PATIENCE_MS });
    expect((await reader.get("k"))?.text()).to.equal("still the first's");
    await reader.close();
    await end(second, "SIGTERM");
  });

  it("a segment of an older epoch behind a newer one is refused, by the node and by verify", async () => {
    const runOnce = async (): Promise<void> => (await plan.startHere(cwd())).close();
    await runOnce();
    await runOnce();
    const wal = join(cwd(), "d", "wal");
    const names = readdirSync(wal)
      .filter((name) => name.endsWith(".wal"))
      .sort();
    const oldest = join(wal, names[0] ?? "");
    const behind = join(wal, "0000000000000099.wal");

    // As it is: it says itself that it is another segment.
    copyFileSync(oldest, behind);
    const misplaced = await runOnce().catch((error: unknown) => error);
    expect(exitCodeOf(misplaced)).to.equal(DAMAGED);
    expect(String(misplaced)).to.match(
      /0000000000000099\.wal is damaged at byte 16: expected segment 99.*, found segment 1$/,
    );

    // With its number made to fit, only the epoch tells.
    const bytes = readFileSync(oldest);
    bytes.writeUInt32LE(99, 16);
    bytes.writeUInt32LE(crc32(bytes.subarray(12, 512)), 8);
    writeFileSync(behind, bytes);
    const stale = start();
    expect(await stale.ended()).to.equal(DAMAGED);
    expect(stale.output()).to.match(
      /0000000000000099\.wal has writer epoch 1, but follows a segment of epoch 2; .*raftkv snapshot restore.*\(WAL_EPOCH\)/,
    );
    const verified = await raftkv(["wal", "verify", "d"], { cwd: cwd() });
    expect(verified.err).to.contain("(WAL_EPOCH)");
    expect(verified.code).to.equal(1);

    rmSync(behind);
    await runOnce();
  });
});
