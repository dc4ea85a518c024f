import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { Random, closeWithTest, seed, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { backupPlace, shipped } from "../support/backed-up.js";

/** The output of `backup verify --json`. */
interface Verdict {
  readonly problems: readonly { readonly code: string; readonly message: string }[];
  readonly last: { readonly revision: number } | null;
  readonly compared: number;
}

/** Maps an object's path to its new content, or to null if it is deleted. */
type Damage = Readonly<Record<string, Buffer | null>>;

/** Returns the two log indexes with which an object's name begins. */
function indexesOf(path: string): { readonly last: number; readonly first: number } {
  const [last, first] = basename(path).split("-");
  return { last: Number(last), first: Number(first) };
}

function entriesOf(logPath: string): number[] {
  const { first, last } = indexesOf(logPath);
  return Array.from({ length: last - first + 1 }, (_, at) => first + at);
}

/** Makes a backup with two snapshots, in which the only key, "k", has another value at each revision. */
async function makeBackup() {
  const place = backupPlace();
  closeWithTest({ close: () => rmSync(place.cwd, { recursive: true, force: true }) });
  const cluster = await startCluster({ nodes: 1, settings: place.settings });
  const client = await cluster.connect();
  const valueByRevision = new Map<number, string>();
  const put = async (value: string): Promise<void> => {
    const { revision } = await client.put("k", value);
    valueByRevision.set(revision, value);
  };
  /** Waits for the backup after each pair of puts, so that it gets several log objects. */
  const putThreePairs = async (): Promise<void> => {
    for (let pair = 0; pair < 3; pair += 1) {
      const count = valueByRevision.size;
      await Promise.all([put(`value ${count}`), put(`value ${count + 1}`)]);
      await shipped(cluster);
    }
  };
  await shipped(cluster);
  await putThreePairs();
  // A leader replaces a snapshot whose manifest is damaged, which gives this backup its second one.
  const [manifest = ""] = place.objects("snapshots");
  await whileDamaged({ [manifest]: Buffer.alloc(0) }, async () => {
    await cluster.restart();
    await until("a second snapshot exists", () => place.objects("snapshots").length === 2);
  });
  await putThreePairs();
  const lastRevision = await shipped(cluster);
  await cluster.close();
  return { place, valueByRevision, lastRevision };
}

/** Applies `damage`, runs `body`, and puts the objects back. */
async function whileDamaged(damage: Damage, body: () => Promise<void>): Promise<void> {
  const originals = Object.keys(damage).map((path) => ({ path, bytes: readFileSync(path) }));
  try {
    for (const [path, bytes] of Object.entries(damage)) {
      if (bytes === null) rmSync(path);
      else writeFileSync(path, bytes);
    }
    await body();
  } finally {
    for (const { bytes, path } of originals) writeFileSync(path, bytes);
  }
}

describe("raftkv backup verify and export --snapshot, on a damaged backup", () => {
  // All tests share one backup, and leave it intact.
  let place: ReturnType<typeof backupPlace>;
  let valueByRevision: ReadonlyMap<number, string>;
  let lastRevision: number;
  before(async () => {
    ({ lastRevision, place, valueByRevision } = await makeBackup());
  });

  async function verify(): Promise<Verdict & { readonly code: number }> {
    const { code, out } = await place.run("backup", "verify", place.location, "--all", "--json");
    return { code, ...(JSON.parse(out) as Verdict) };
  }

  /** Reads the key from the backup at `point`. Returns null if the export fails because of damage or a gap. */
  async function valueAt(...point: string[]): Promise<string | null> {
    const { code, err, out } = await place.run("export", "--snapshot", place.location, "k", ...point);
    if (code === 0) return /"value":"([^"]*)"/.exec(out)?.[1] ?? "";
    expect({ code, out }, err).to.deep.equal({ code: 1, out: "" });
    expect(err).to.match(/BACKUP_DAMAGED|BACKUP_GAP/);
    return null;
  }

  function expectDetected(damage: Damage, problemCode: string): Promise<void> {
    const paths = Object.keys(damage).join();
    return whileDamaged(damage, async () => {
      const { code, last, problems } = await verify();
      const problemCodes = problems.map((problem) => problem.code);
      expect(code, paths).to.equal(1);
      expect(problemCodes, paths).to.include(problemCode);
      // The revision that `verify` calls restorable must be so.
      const restorable = last?.revision ?? 0;
      if (valueByRevision.has(restorable))
        expect(await valueAt("--revision", `${restorable}`), paths).to.equal(valueByRevision.get(restorable));
      // An export of the latest state may fail, but must not be incomplete.
      const latest = await valueAt();
      if (latest === null) return;
      expect(latest, paths).to.equal(valueByRevision.get(lastRevision));
      expect(restorable, paths).to.equal(lastRevision);
    });
  }

  it("verify passes an intact backup, whose replay has the hash of the later snapshot (B8)", async () => {
    expect(await verify()).to.deep.include({ code: 0, problems: [], compared: 1 });
    for (const [revision, value] of valueByRevision)
      expect(await valueAt("--revision", `${revision}`)).to.equal(value);
  });

  it("verify detects a flipped bit in any object @long", async () => {
    const random = new Random(seed());
    for (const path of place.objects()) {
      const bytes = readFileSync(path);
      const at = random.below(bytes.length);
      bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << random.below(8)), at);
      await expectDetected({ [path]: bytes }, "BACKUP_DAMAGED");
    }
  });

  it("verify detects any truncated object @long", async () => {
    const random = new Random(seed());
    for (const path of place.objects()) {
      const bytes = readFileSync(path);
      await expectDetected({ [path]: bytes.subarray(0, random.below(bytes.length)) }, "BACKUP_DAMAGED");
    }
  });

  it("verify detects two objects that were swapped @long", async () => {
    const paths = place.objects();
    for (const [at, path] of paths.slice(1).entries()) {
      const previous = paths[at] ?? "";
      await expectDetected(
        { [path]: readFileSync(previous), [previous]: readFileSync(path) },
        "BACKUP_DAMAGED",
      );
    }
  });

  it("verify detects a missing snapshot part, and a missing log object before the last (B2) @long", async () => {
    for (const path of place.objects("parts")) await expectDetected({ [path]: null }, "BACKUP_DAMAGED");
    // The objects overlap each other and the first snapshot, so one without an entry of its own can be spared.
    const logs = place.objects("log");
    const start = indexesOf(place.objects("snapshots")[0] ?? "").last;
    const isNeeded = (path: string): boolean => {
      const elsewhere = logs.filter((other) => other !== path).flatMap(entriesOf);
      return entriesOf(path).some((index) => index > start && !elsewhere.includes(index));
    };
    const needed = logs.slice(0, -1).filter(isNeeded);
    expect(needed).not.to.deep.equal([]);
    for (const path of needed) await expectDetected({ [path]: null }, "BACKUP_GAP");
  });

  it("export replays from the older snapshot to the end, if only the newer snapshot is damaged", async () => {
    const [, newerPart = ""] = place.objects("parts").sort((a, b) => indexesOf(a).last - indexesOf(b).last);
    await whileDamaged({ [newerPart]: Buffer.alloc(0) }, async () => {
      const { err, out } = await place.run("export", "--snapshot", place.location, "k");
      expect(out).to.contain(valueByRevision.get(lastRevision));
      expect(err).to.contain("other objects have made up for it");
    });
  });
});
