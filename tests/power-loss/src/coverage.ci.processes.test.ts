// The shim is a preloaded C library. Before each change to the watched directory, it writes a record to a journal in
// the shadow directory, `<watched>.power-loss`, so that a simulated power cut can undo the change. This test uses
// strace to look for changes that bypass it.

import { spawn } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import { expect } from "chai";
import { PATIENCE_MS, skipFor, temporaryDirectory, until } from "@raftkv/kit";
import { RAFTKV } from "@raftkv/kit/cluster";
import { freePorts } from "@raftkv/node";
import { parseStrace, straceMissing } from "@raftkv/kit/harness/strace";
import type { SystemCall } from "@raftkv/kit/harness/strace";
import { compileShim } from "./compile.js";
import { PowerLossDisk } from "./disk.js";

const WRITE_CALLS = [
  "write",
  "writev",
  "pwrite64",
  "pwritev",
  "pwritev2",
  "ftruncate",
  "truncate",
  "fallocate",
];
const NAME_CALLS = [
  "rename",
  "renameat",
  "renameat2",
  "link",
  "linkat",
  "unlink",
  "unlinkat",
  "mkdir",
  "mkdirat",
  "rmdir",
];
/** The shim cannot follow changes that are made with these calls. */
const UNFOLLOWED_CALLS = [
  "sendfile",
  "copy_file_range",
  "splice",
  "io_uring_setup",
  "symlink",
  "symlinkat",
  "mmap",
];

const show = ({ args, name }: SystemCall): string => `${name}(${args})`;

function isJournalRecord({ name, target }: SystemCall, disk: PowerLossDisk): boolean {
  const shadow = `${disk.directory}.power-loss`;
  return name === "write" && (target.startsWith(`${shadow}/data/`) || target.startsWith(`${shadow}/names/`));
}

function isChange({ args, name, result, target }: SystemCall, disk: PowerLossDisk): boolean {
  if (result < 0 || !(WRITE_CALLS.includes(name) || NAME_CALLS.includes(name))) return false;
  // The shim itself links a file into the shadow directory before the file is removed.
  if (args.includes(".power-loss>")) return false;
  // The lock file is already empty when it is truncated.
  if (args.endsWith("/LOCK>, 0")) return false;
  const watched = `${disk.directory}/`;
  // A link modifies the directory of its second path.
  return `${target}/`.startsWith(watched) || (name.startsWith("link") && args.includes(watched));
}

function isUnfollowedChange({ args, name }: SystemCall, disk: PowerLossDisk): boolean {
  const isReadOnlyMapping = args.includes("PROT_READ, ");
  return UNFOLLOWED_CALLS.includes(name) && args.includes(`${disk.directory}/`) && !isReadOnlyMapping;
}

/** Returns each change whose thread has written no journal record since its previous change. */
function changesWithoutRecord(calls: readonly SystemCall[], disk: PowerLossDisk): SystemCall[] {
  const threadsWithRecord = new Set<string>();
  const unrecorded: SystemCall[] = [];
  for (const call of calls) {
    if (isJournalRecord(call, disk)) threadsWithRecord.add(call.thread);
    else if (isChange(call, disk)) {
      if (!threadsWithRecord.has(call.thread)) unrecorded.push(call);
      threadsWithRecord.delete(call.thread);
    }
  }
  return unrecorded;
}

/** Traces one node from creation to clean shutdown, under a load that causes checkpoints and compactions. */
async function runTraced(disk: PowerLossDisk, trace: string): Promise<void> {
  const [clientPort, peerPort] = await freePorts(2);
  const node = ["node", "start", "--name", "n1", "--data-dir", join(disk.directory, "n1"), "--init"];
  node.push("--listen-client", `127.0.0.1:${clientPort}`, "--listen-peer", `127.0.0.1:${peerPort}`);
  node.push("--initial-cluster", `n1=127.0.0.1:${peerPort}`);
  const traced = [...WRITE_CALLS, ...NAME_CALLS, ...UNFOLLOWED_CALLS].join(",");
  const strace = ["-f", "-ttt", "-yy", "-T", "-s", "0", "-e", `trace=${traced}`, "-o", trace];
  const child = spawn("strace", [...strace, process.execPath, RAFTKV, ...node], {
    stdio: ["ignore", "ignore", "inherit"],
    env: {
      ...process.env,
      ...disk.env(),
      RAFTKV_LOG_LEVEL: "warn",
      RAFTKV_WAL_SEGMENT_BYTES: "64KiB",
      RAFTKV_CHECKPOINT_ENTRIES: "100",
      RAFTKV_LOG_KEEP_ENTRIES: "0",
    },
  });
  const ended = new Promise<number | null>((resolve) => child.once("close", resolve));
  // The child is strace, so the node has to tell its own process id.
  let pid = 0;
  try {
    pid = await until("the node serves", async () => {
      const status = await fetch(`http://127.0.0.1:${clientPort}/v1/status`);
      const { pid: own, role } = (await status.json()) as { pid: number; role: string };
      return role === "leader" ? own : null;
    });
    const connection = await connect({ endpoints: [`127.0.0.1:${clientPort}`], timeoutMs: PATIENCE_MS });
    for (let turn = 0; turn < 6; turn += 1) {
      await Promise.all(
        Array.from({ length: 100 }, (_, i) => connection.put(`${turn}/${i}`, "v".repeat(300))),
      );
    }
    await connection.close();
    process.kill(pid, "SIGTERM");
  } catch (error) {
    if (pid !== 0) process.kill(pid, "SIGKILL");
    else child.kill("SIGKILL");
    throw error;
  }
  expect(await ended).to.equal(0);
}

describe("the shim under a whole node process, LevelDB included", () => {
  let root: string;

  before(() => (root = temporaryDirectory({ disk: true })));
  after(() => rmSync(root, { recursive: true, force: true }));

  it("writes a journal record before every call that changes the data directory", async function () {
    const shim = join(root, "shim.so");
    skipFor(this, straceMissing("start") ?? compileShim(shim));
    const disk = new PowerLossDisk(join(root, "disk"), shim);
    const trace = join(root, "trace");
    await runTraced(disk, trace);
    const calls = parseStrace(readFileSync(trace, "utf8"));

    expect(changesWithoutRecord(calls, disk).map(show)).to.deep.equal([]);
    expect(calls.filter((call) => isUnfollowedChange(call, disk)).map(show)).to.deep.equal([]);
    const changes = calls.filter((call) => isChange(call, disk));
    const kinds = new Set(changes.map(({ name }) => name));
    expect([...kinds], "log, LevelDB, checkpoint and compaction were all seen").to.include.members([
      "write",
      "pwrite64",
      "linkat",
      "renameat2",
      "unlinkat",
      "mkdirat",
    ]);
  });
});
