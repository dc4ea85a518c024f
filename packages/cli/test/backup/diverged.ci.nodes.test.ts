import { cpSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { backupPlace, shipped } from "../support/backed-up.js";
import { PATIENTLY } from "../support/captured.js";

const GUIDES = ["docs/maintain.md", "docs/reference/upgrading.md", "contrib/README.md"];

/** Returns the commands for which a guide's loops wait. */
function loopsOf(guide: string): string[] {
  const text = readFileSync(new URL(`../../../../${guide}`, import.meta.url), "utf8");
  const commands = [...text.matchAll(/until raftkv (.*?); do/g)].map(([, command = ""]) => command);
  expect(commands, guide).not.to.deep.equal([]);
  return commands;
}

describe("a cluster whose backup has diverged (B3)", () => {
  it("gets through the loops of the guides and of contrib to a new location, and then passes health", async () => {
    const loops = new Set(GUIDES.flatMap(loopsOf));
    const place = backupPlace();
    closeWithTest({ close: () => rmSync(place.cwd, { recursive: true, force: true }) });
    const cluster = await startCluster({ settings: { ...place.settings, walSegmentBytes: "1MiB" } });
    const ask = (line: string) =>
      place.run(...line.split(" "), "--endpoints", cluster.endpoints.join(), PATIENTLY);
    const passes = (line: string) =>
      until(`${line} passes`, async () => {
        const { code, err } = await ask(line);
        if (code !== 0) throw new Error(err);
        return true;
      });
    const whileDown = async (act: (dataDir: string) => void): Promise<void> => {
      await Promise.all(cluster.names.map((name) => cluster.kill(name)));
      for (const name of cluster.names) act(cluster.dataDir(name));
      await cluster.start();
    };
    await shipped(cluster);
    await whileDown((dataDir) => cpSync(dataDir, `${dataDir}.old`, { recursive: true }));
    for (let count = 0; count < 10; count += 1) await passes("kv put history lost");
    await shipped(cluster);
    await whileDown((dataDir) => {
      rmSync(dataDir, { recursive: true });
      renameSync(`${dataDir}.old`, dataDir);
    });
    await until("health fails for the backup", async () =>
      (await ask("health")).err.includes("(BACKUP_DIVERGED)"),
    );
    await passes("kv put history kept");
    const oldObjects = place.objects();

    const backupTo = join(place.cwd, "new");
    mkdirSync(backupTo);
    for (const name of cluster.names) {
      for (const loop of loops) await passes(loop);
      if (name === "n1") expect((await ask("health")).code).to.equal(1);
      await cluster.stop(name);
      cluster.change(name, { backupTo });
      await cluster.launch(name);
    }
    for (const loop of loops) await passes(loop);
    await passes("backup accept");
    await passes("health");
    await shipped(cluster);
    expect(await place.run("backup", "verify", backupTo)).to.include({ code: 0 });
    expect(place.objects()).to.deep.equal(oldObjects);
  });
});
