import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { Random, itLong, seed, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { backupPlace, shipped } from "../support/backed-up.js";

/** The output of `backup verify --json`. */
interface Verdict {
  readonly problems: readonly { readonly code: string; readonly message: string }[];
  readonly last: { readonly revision: number } | null;
  readonly compared: number;
}

/** Returns the log index with which an object's name begins. */
const indexOf = (path: string): number => Number.parseInt(basename(path), 10);

describe("raftkv backup verify and export --snapshot, on a damaged backup", () => {
  let place: ReturnType<typeof backupPlace>;
  let lastRevision = 0;
  /** The value of the only key at each revision. */
  const values = new Map<number, string>();

  before(async () => {
    place = backupPlace();
    const cluster = await startCluster({ nodes: 1, settings: place.settings });
    const client = await cluster.connect();
    const write = async (times: number): Promise<void> => {
      for (let left = times; left > 0; left -= 1) {
        const both = [`value ${values.size}`, `value ${values.size + 1}`];
        await Promise.all(
          both.map(async (value) => values.set((await client.put("k", value)).revision, value)),
        );
        lastRevision = await shipped(cluster);
      }
    };
    await shipped(cluster);
    await write(3);
    // A leader replaces a snapshot whose manifest is damaged, which gives this backup its second one.
    const [manifest = ""] = place.objects("snapshots");
    const intact = readFileSync(manifest);
    writeFileSync(manifest, "");
    await cluster.restart();
    await until("a second snapshot exists", () => place.objects("snapshots").length === 2);
    writeFileSync(manifest, intact);
    await write(3);
    await cluster.close();
  });
  after(() => rmSync(place.cwd, { recursive: true, force: true }));

  async function verify(): Promise<Verdict & { readonly code: number }> {
    const { code, out } = await place.run("backup", "verify", place.location, "--all", "--json");
    return { code, ...(JSON.parse(out) as Verdict) };
  }

  /** Reads the key from the backup at `point`. Returns null if the export fails because of damage or a gap. */
  async function valueAt(...point: string[]): Promise<string | null> {
    const { code, err, out } = await place.run("export", "--snapshot", place.location, "k", ...point);
    if (code === 0) return /"value":"([^"]*)"/.exec(out)?.[1] ?? "";
    expect([code, out], err).to.deep.equal([1, ""]);
    expect(err).to.match(/BACKUP_DAMAGED|BACKUP_GAP/);
    return null;
  }

  /**
   * Overwrites the objects in `harm` (null deletes one), and puts them back at the end. Checks that `verify` reports
   * `code`, that the revision which it calls restorable is so, and that an export of the latest state either fails or
   * is complete.
   */
  async function withHarm(harm: ReadonlyMap<string, Buffer | null>, code: string): Promise<void> {
    const intact = [...harm.keys()].map((path) => [path, readFileSync(path)] as const);
    const what = [...harm.keys()].join();
    try {
      for (const [path, bytes] of harm)
        if (bytes === null) rmSync(path);
        else writeFileSync(path, bytes);
      const { code: exitCode, last, problems } = await verify();
      expect(exitCode, what).to.equal(1);
      expect(
        problems.map((problem) => problem.code),
        what,
      ).to.include(code);
      const revision = last?.revision ?? 0;
      if (values.has(revision))
        expect(await valueAt("--revision", `${revision}`), what).to.equal(values.get(revision));
      const latest = await valueAt();
      if (latest !== null)
        expect([latest, revision], what).to.deep.equal([values.get(lastRevision), lastRevision]);
    } finally {
      for (const [path, bytes] of intact) writeFileSync(path, bytes);
    }
  }

  it("verify passes an intact backup, whose replay has the hash of the later snapshot (B8)", async () => {
    expect(await verify()).to.deep.include({ code: 0, problems: [], compared: 1 });
    for (const [revision, value] of values)
      expect(await valueAt("--revision", `${revision}`)).to.equal(value);
  });

  itLong("verify detects a flipped bit in any object", async () => {
    const random = new Random(seed());
    for (const path of place.objects()) {
      const bytes = readFileSync(path);
      const at = random.below(bytes.length);
      bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << random.below(8)), at);
      await withHarm(new Map([[path, bytes]]), "BACKUP_DAMAGED");
    }
  });

  itLong("verify detects any truncated object", async () => {
    const random = new Random(seed());
    for (const path of place.objects()) {
      const bytes = readFileSync(path);
      await withHarm(new Map([[path, bytes.subarray(0, random.below(bytes.length))]]), "BACKUP_DAMAGED");
    }
  });

  itLong("verify detects two objects that were swapped", async () => {
    const paths = place.objects();
    for (const [at, path] of paths.slice(1).entries()) {
      const other = paths[at] ?? "";
      await withHarm(
        new Map([
          [path, readFileSync(other)],
          [other, readFileSync(path)],
        ]),
        "BACKUP_DAMAGED",
      );
    }
  });

  itLong(
    "verify detects a missing snapshot part, and a missing log object before the last (B2)",
    async () => {
      for (const path of place.objects("parts")) await withHarm(new Map([[path, null]]), "BACKUP_DAMAGED");
      // The next object repeats one entry, so an object that adds only one can be spared.
      const isNeeded = (path: string): boolean => indexOf(path) - Number(basename(path).split("-")[1]) > 1;
      const needed = place.objects("log").slice(0, -1).filter(isNeeded);
      expect(needed).not.to.deep.equal([]);
      for (const path of needed) await withHarm(new Map([[path, null]]), "BACKUP_GAP");
    },
  );

  it("export replays from the older snapshot to the end, if only the newer snapshot is damaged", async () => {
    const [, part = ""] = place.objects("parts").sort((a, b) => indexOf(a) - indexOf(b));
    const intact = readFileSync(part);
    writeFileSync(part, "");
    const { err, out } = await place.run("export", "--snapshot", place.location, "k");
    writeFileSync(part, intact);
    expect(out).to.contain(values.get(lastRevision));
    expect(err).to.contain("other objects have made up for it");
  });
});
