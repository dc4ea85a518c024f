import { cpSync, existsSync, readFileSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { temporaryDirectory } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";

const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));
const BUNDLE = join(ROOT, "packages/cli/dist/bundle");

describe("a node has all its code once it has started (C31)", () => {
  for (const [what, preload] of [
    ["its installation", ""],
    [
      "its installation and working directory @long",
      "if (require('node:worker_threads').isMainThread) process.chdir(__dirname);",
    ],
  ] as const)
    it(`takes a password and serves its console after the deletion of ${what}`, async () => {
      const release = temporaryDirectory();
      const filter = (path: string) => !/\/packages\/\w+\/(?:src|test)$|\.(?:map|ts)$|\/command\./.test(path);
      cpSync(join(ROOT, "packages"), join(release, "packages"), {
        recursive: true,
        verbatimSymlinks: true,
        filter,
      });
      symlinkSync(join(ROOT, "node_modules"), join(release, "node_modules"));
      // A service may run in its release's folder, and preload a module from there.
      writeFileSync(join(release, "preload.cjs"), preload);
      const nodes = await startCluster({
        processes: true,
        nodes: 1,
        builds: { n1: join(release, "packages/cli/bin/raftkv.cjs") },
        env: { NODE_OPTIONS: `--require=${join(release, "preload.cjs")}`, NODE_DISABLE_COMPILE_CACHE: "1" },
      }).finally(() => rmSync(release, { recursive: true }));

      expect(await (await fetch(`http://${nodes.endpoint("n1")}/`)).text()).to.include("page.js");
      const { auth } = await nodes.connect();
      await auth.addUser("root", "correct horse");
      await auth.grant("root", "root");
      await auth.enable();
      const client = await nodes.connect({ user: "root", password: "correct horse" });
      const maps = `/proc/${nodes.pid("n1")}/maps`;
      // Without its addon a node would only be slower, so the test looks at what the process has loaded.
      if (existsSync(maps)) expect(readFileSync(maps, "utf8")).to.match(/crc32.*\.node/);
      await client.put("large", "v".repeat(10_000));
      expect((await client.get("large"))?.text()).to.equal("v".repeat(10_000));
    });

  it("reaches for files of its installation only where that is known to happen at the start", () => {
    const code = readFileSync(join(BUNDLE, "node.cjs"), "utf8");
    const modules = [...code.matchAll(/__moduleUrl\("[./]*([^"]+)"/g)].map(([, path = ""]) => path);
    expect([...new Set(modules)].sort()).to.deep.equal([
      "command-line.js",
      "console/dist/page-files.js",
      "node/dist/base/version.js",
      "node/dist/log-lines/line-format.js",
      "node/dist/settings/config-file.js",
      "raft/dist/crc.js",
      "raft/dist/wal/file-lock.js",
    ]);
    const chunks = readdirSync(BUNDLE).flatMap(
      (name) => /^node\.(.+)-\w+\.[\w-]{8}\.cjs$/.exec(name)?.[1] ?? [],
    );
    expect(chunks.sort()).to.deep.equal(["cli-table3", "minio", "yargs"]);
  });
});
