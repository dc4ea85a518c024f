// statfs counts blocks in units of f_frsize, which on some file systems is far smaller than f_bsize. These tests fake
// such file systems with an LD_PRELOAD shim.
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { PATIENCE_MS, temporaryDirectory, until } from "@raftkv/kit";
import { probeReady } from "@raftkv/launcher";
import { oneNodeArguments } from "../support/one-node.js";

const BIN = fileURLToPath(new URL("../../bin/raftkv.cjs", import.meta.url));
const SHIM_SOURCE = fileURLToPath(new URL("../../test/support/fake-statfs.c", import.meta.url));
const STORE_FILES = new URL("../../../store/dist/disk/file-system.js", import.meta.url).href;
const MIB = 2 ** 20;
const [FUSE, OVERLAY, ZFS] = [0x65735546, 0x794c7630, 0x2fc12fc1];

interface Disk {
  readonly type: number;
  readonly bsize: number;
  readonly frsize: number;
}

const DOCKER_DESKTOP: Disk = { type: FUSE, bsize: MIB, frsize: 4096 };
const LARGE_BLOCKS: Disk = { type: ZFS, bsize: 131_072, frsize: 131_072 };

describe("free space on a disk whose blocks are not counted in f_bsize (W12)", () => {
  let dir = "";

  before(function () {
    dir = temporaryDirectory({ disk: true });
    const compile = ["-shared", "-fPIC", "-o", join(dir, "shim.so"), SHIM_SOURCE];
    if (process.platform === "linux" && spawnSync("cc", compile, { timeout: PATIENCE_MS }).status === 0)
      return;
    console.log("      skipped: it needs Linux and a C compiler (Debian: apt-get install gcc libc6-dev)");
    this.skip();
  });
  after(() => rmSync(dir, { recursive: true, force: true }));

  /** Returns an environment in which statfs reports a disk of 1 GiB with 8 MiB free. */
  const on = ({ bsize, frsize, type }: Disk): NodeJS.ProcessEnv => ({
    ...process.env,
    LD_PRELOAD: join(dir, "shim.so"),
    FAKE_STATFS: [type, bsize, frsize, (1024 * MIB) / frsize, (8 * MIB) / frsize].join(" "),
  });

  function freeBytesOfStore(env: NodeJS.ProcessEnv): number {
    const program = `console.log(await (await import(${JSON.stringify(STORE_FILES)})).nodeFileSystem.freeBytes("."))`;
    const options = { cwd: dir, env, encoding: "utf8", timeout: PATIENCE_MS } as const;
    const { stderr, stdout } = spawnSync(
      process.execPath,
      ["--input-type=module", "--eval", program],
      options,
    );
    expect(stdout, stderr).not.to.equal("");
    return Number(stdout);
  }

  for (const disk of [
    DOCKER_DESKTOP,
    { type: FUSE, bsize: 2 * MIB, frsize: 16_384 },
    { type: FUSE, bsize: 4096, frsize: 512 },
    { type: OVERLAY, bsize: MIB, frsize: 4096 },
    LARGE_BLOCKS,
  ]) {
    it(`freeBytes is exact with ${JSON.stringify(disk)}`, () => {
      expect(freeBytesOfStore(on(disk))).to.equal(8 * MIB);
    });
  }

  it("freeBytes is exact for Docker Desktop and ZFS even without stat(1)", function () {
    if ("frsize" in statfsSync(dir)) {
      console.log("      skipped: this Node.js tells the unit itself");
      this.skip();
    }
    for (const disk of [DOCKER_DESKTOP, LARGE_BLOCKS])
      expect(freeBytesOfStore({ ...on(disk), PATH: dir }), JSON.stringify(disk)).to.equal(8 * MIB);
  });

  it("a node reports the true free space, and that its disk is full", async () => {
    const { endpoint, start } = await oneNodeArguments();
    const node = spawn(process.execPath, [BIN, ...start], {
      cwd: dir,
      env: on(DOCKER_DESKTOP),
      stdio: "ignore",
    });
    const exited = once(node, "exit");
    try {
      const serves = async (): Promise<boolean> => (await probeReady(endpoint, PATIENCE_MS)).ok;
      await until("the node serves", serves);
      const status: unknown = await (await fetch(`http://${endpoint}/v1/status`)).json();
      expect(status).to.include({ diskFreeBytes: 8 * MIB, diskFull: true });
    } finally {
      node.kill("SIGKILL");
      await exited;
    }
  });
});
