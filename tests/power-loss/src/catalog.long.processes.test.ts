import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import { connect } from "@raftkv/client";
import { CATALOG_REVISION, FIRST_CATALOG, decodeCatalog, encodeCatalog } from "@raftkv/fsm";
import { PATIENCE_MS, Random, skipFor, temporaryDirectory } from "@raftkv/kit";
import { AS_DEPLOYED, planCluster } from "@raftkv/kit/cluster";
import type { NodeProcesses } from "@raftkv/kit/cluster";
import { Store } from "@raftkv/store";
import { expect } from "chai";
import { compileShim } from "./compile.js";
import { PowerLossDisk } from "./disk.js";

/** Makes a node create a marker file and hang as soon as its first direct write, the catalog's bootstrap, has resolved. */
const STOP_BEHIND_BOOTSTRAP = `import { writeFileSync } from "node:fs";
  import { Store } from "${import.meta.resolve("@raftkv/store")}";
  const { applyMutations } = Store.prototype;
  Store.prototype.applyMutations = async function (...given) {
    await applyMutations.apply(this, given);
    writeFileSync(process.env.RAFTKV_TEST_MARK, "");
    await new Promise(() => setInterval(() => undefined, 60_000));
  };`;

describe("the catalog, with the power cut right behind its bootstrap (S6)", () => {
  let root: string;
  let shim: string;
  let nodes: NodeProcesses | null = null;

  before(function () {
    root = temporaryDirectory({ disk: true });
    shim = join(root, "shim.so");
    skipFor(this, compileShim(shim));
  });
  afterEach(() => nodes?.close());
  after(() => rmSync(root, { recursive: true, force: true }));

  for (const seed of [null, 1]) {
    const what = seed === null ? "all that was not synced is lost" : `a part of it survives, seed ${seed}`;
    it(`is there with the same bytes on all nodes: ${what}`, async () => {
      const dir = join(root, `seed-${seed}`);
      // All three nodes share one disk, so that the creation of their data directories can be lost too.
      const disk = new PowerLossDisk(dir, shim);
      const mark = (name: string): string => `${dir}.${name}.reached`;
      writeFileSync(`${dir}.mjs`, STOP_BEHIND_BOOTSTRAP);
      let patched: NodeJS.ProcessEnv = { NODE_OPTIONS: `--import=${dir}.mjs`, RAFTKV_TEST_UNBUNDLED: "1" };
      const all = await planCluster({
        ...AS_DEPLOYED,
        nodes: 3,
        dir,
        env: LIGHT_NODES,
        envOf: (name) => ({ ...disk.env(), ...patched, RAFTKV_TEST_MARK: mark(name) }),
      });
      nodes = all;
      all.spawnMissing();
      await all.reach("the bootstrap has resolved on all nodes", async () =>
        all.names.every((name) => existsSync(mark(name))) ? true : null,
      );
      await all.killAll();
      disk.cut(seed === null ? null : new Random(seed));

      const group = (name: string): string => join(all.dataDir(name), "groups", "1");
      const files = all.names.map((name) => readFileSync(join(group(name), "checkpoint")));
      for (const file of files) expect(file.equals(files[0] ?? file), "the D files are equal").to.equal(true);
      for (const name of all.names) {
        expect(existsSync(join(group(name), "store-1", "CURRENT")), "LevelDB has its names").to.equal(true);
        const store = await Store.open(group(name));
        try {
          expect(store.revision).to.equal(CATALOG_REVISION);
          const bytes = Buffer.from(store.state("catalog") ?? []);
          expect(decodeCatalog(bytes)).to.deep.equal(FIRST_CATALOG);
          expect(bytes.equals(encodeCatalog(FIRST_CATALOG)), bytes.toString()).to.equal(true);
        } finally {
          await store.close();
        }
      }

      patched = {};
      await all.start();
      const client = await connect({ endpoints: all.endpoints, timeoutMs: PATIENCE_MS });
      expect((await client.put("first", "v")).revision).to.equal(CATALOG_REVISION + 1);
      await client.close();
    });
  }
});
