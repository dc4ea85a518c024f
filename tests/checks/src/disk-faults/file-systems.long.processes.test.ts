// A whole node checks the places of its log and of its store, and neither check may stop it without a cause.
import { spawnSync } from "node:child_process";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { atExit, skipFor, temporaryDirectory } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";

const VALUE = "v".repeat(8_000);
const ROUNDS = 20;
const KEYS = 100;

describe("a busy node whose files a backup links never stops (W16)", () => {
  for (const [what, line] of Object.entries({
    overlayfs: "mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work overlay top",
    "a FUSE mount": "bindfs lower top",
    "a bind mount": "mount --bind lower top",
    "a linked directory": "rmdir top && ln -s lower top",
  }))
    it(`on ${what}`, async function () {
      const cwd = temporaryDirectory({ disk: true });
      const shell = (text: string) => spawnSync("sh", ["-c", text], { cwd, encoding: "utf8" });
      const remove = (): void => {
        shell("umount -l top");
        rmSync(cwd, { recursive: true, force: true });
      };
      const leaveAtExit = atExit(remove);
      try {
        for (const name of ["lower", "upper", "work", "top"]) mkdirSync(join(cwd, name));
        const { status, stderr } = shell(line);
        skipFor(this, status === 0 ? null : `${line}: ${stderr.trim()}`);
        const settings = { walSegmentBytes: "1MiB" };
        const nodes = await startCluster({ processes: true, nodes: 1, dir: join(cwd, "top"), settings });
        const client = await nodes.connect();
        const keys = Array.from({ length: KEYS }, (_, at) => `k/${at}`);
        for (let round = 1; round <= ROUNDS; round += 1) {
          const written = Promise.all(keys.map((key) => client.put(key, `${round}${VALUE}`)));
          const reply = await fetch(`http://${nodes.endpoint("n1")}/v1/admin/checkpoint`, { method: "POST" });
          expect(reply.ok, await reply.text()).to.equal(true);
          // Files come and go meanwhile, so the copy may miss some.
          expect(shell("rm -rf top/copy; cp -al top/n1 top/copy; ls top/copy/wal/*.wal").status).to.equal(0);
          await written;
        }
        expect(await nodes.stop("n1")).to.include({ code: 0 });
        await nodes.start();
        for (const key of keys) expect((await client.get(key))?.text()).to.equal(`${ROUNDS}${VALUE}`);
        await nodes.close();
      } finally {
        remove();
        leaveAtExit();
      }
    });
});
