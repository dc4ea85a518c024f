import { randomBytes } from "node:crypto";
import { mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory, until } from "@raftkv/kit";
import type { Cluster } from "@raftkv/kit/cluster";
import { raftkv } from "./captured.js";

/** Makes an empty backup location with a key, and returns the settings and a command that use them. */
export function backupPlace() {
  const cwd = temporaryDirectory();
  const [location, keyFile] = [join(cwd, "backups"), join(cwd, "backup.key")];
  const key = randomBytes(32).toString("hex");
  mkdirSync(location);
  writeFileSync(keyFile, `${key}\n`);
  const run = async (...args: string[]) => {
    const { code, err, out } = await raftkv(args, { cwd, env: { RAFTKV_BACKUP_KEY_FILE: keyFile } });
    return { code, err, out: out.toString() };
  };
  /** Lists the paths of the objects of one kind, or of all kinds. */
  const objects = (kind = ""): string[] =>
    readdirSync(location, { recursive: true, encoding: "utf8" })
      .filter((path) => path.includes(`/${kind}`) && /\/\d{16}-[^/]+$/.test(path))
      .map((path) => join(location, path))
      .sort();
  const settings = { backupTo: location, backupKeyFile: keyFile, backupEveryMs: 50 };
  return { cwd, location, key, keyFile, run, objects, settings };
}

/** Waits until the backup can restore all that the leader has applied, and returns that revision. */
export function shipped(cluster: Cluster): Promise<number> {
  return until("the backup has caught up", async () => {
    const { backup, revision } = await cluster.leader();
    return backup?.revision === revision && backup.lagMs === 0 ? revision : null;
  });
}
