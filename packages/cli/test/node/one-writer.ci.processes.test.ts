import { copyFileSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { connect } from "@raftkv/client";
import { exitCodeOf } from "@raftkv/node";
import { expect } from "chai";
import { PATIENCE_MS, directoryForEachTest } from "@raftkv/kit";
import { raftkv } from "../support/captured.js";
import { oneNodeArguments } from "../support/one-node.js";
import type { OneNodePlan } from "../support/one-node.js";
import { startCommand } from "../support/process.js";
import type { CommandProcess } from "../support/process.js";

const IN_USE = 75;
const DAMAGED = 76;

describe("the WAL's single writer, with real processes (W6)", () => {
  const started: CommandProcess[] = [];
  let plan: OneNodePlan;

  beforeEach(async () => {
    plan = await oneNodeArguments();
  });

  afterEach(async () => {
    for (const node of started.splice(0)) await end(node, "SIGKILL");
  });
  // This must follow the `afterEach` above, so that the nodes stop before their directory is removed.
  const cwd = directoryForEachTest();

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

  /** Starts a second node on the directory of `holder`, and expects it to exit naming that process. */
  async function expectRefused(holder: CommandProcess, args: string[]): Promise<void> {
    const second = start(args);
    expect(await second.ended()).to.equal(IN_USE);
    expect(second.output()).to.match(
      new RegExp(`error: the log in .* is in use by process ${holder.child.pid} \\(`),
    );
  }

  it("a second node exits naming the first, even a paused one, but starts once the first is killed", async () => {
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

  it("a segment of an older epoch after a newer one is refused, by the node and by `wal verify`", async () => {
    const runOnce = async (): Promise<void> => (await plan.startHere(cwd())).close();
    await runOnce();
    await runOnce();
    const wal = join(cwd(), "d", "wal");
    const names = readdirSync(wal)
      .filter((name) => name.endsWith(".wal"))
      .sort();
    const oldest = join(wal, names[0] ?? "");
    const behind = join(wal, "0000000000000099.wal");

    // An unchanged copy is detected by the segment number in its header.
    copyFileSync(oldest, behind);
    const misplaced = await runOnce().catch((error: unknown) => error);
    expect(exitCodeOf(misplaced)).to.equal(DAMAGED);
    expect(String(misplaced)).to.match(
      /0000000000000099\.wal is damaged at byte 16: expected segment 99.*, found segment 1$/,
    );

    // With the segment number (byte 16) and the header's checksum (byte 8) patched, only the epoch reveals the copy.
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
