import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { directoryForEachTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { raftkv } from "../support/captured.js";

describe("raftkv status with a backup", () => {
  const folder = directoryForEachTest();

  it("says that its figure may be out of date while there is no leader", async () => {
    const [backupTo, backupKeyFile] = [join(folder(), "outage"), join(folder(), "key")];
    mkdirSync(backupTo);
    writeFileSync(backupKeyFile, "ab".repeat(32));
    const cluster = await startCluster({ nodes: 2, settings: { backupTo, backupKeyFile } });
    const { name } = await cluster.leader();
    const survivor = cluster.endpoint(name === "n1" ? "n2" : "n1");
    await cluster.kill(name);
    const { err } = await raftkv(["status", "--endpoints", survivor]);
    expect(err).to.match(/^backup: .*may be out of date/m);
  });

  it("says how far the backup reaches, and then why it fails (B6)", async () => {
    const [backupTo, backupKeyFile] = [join(folder(), "shop"), join(folder(), "key")];
    mkdirSync(backupTo);
    writeFileSync(backupKeyFile, "ab".repeat(32));
    const cluster = await startCluster({
      nodes: 1,
      settings: { backupTo, backupKeyFile, backupEveryMs: 100 },
    });
    const status = (...flags: string[]) =>
      raftkv(["status", "--endpoints", cluster.endpoint("n1"), ...flags]);
    const client = await cluster.connect();
    const { revision } = await client.put("a", "1");
    const line = `backup: lag 0 s, restorable up to revision ${revision}, in ${backupTo}, back to TIME; never verified\n`;
    await until(
      "the write is backed up",
      async () => (await status()).err.replace(/(?<=back to )[^;]+/, "TIME") === line,
    );
    const [row] = JSON.parse((await status("--json")).out.toString()) as [{ backup: object }];
    expect(row.backup).to.include({ location: backupTo, revision, failure: null });

    rmSync(backupTo, { recursive: true });
    await client.put("a", "2");
    await until("the failure is shown", async () =>
      /^n1 cannot use the backup: .*\(BACKUP_MISSING\)/m.test((await status()).err),
    );
  });
});
