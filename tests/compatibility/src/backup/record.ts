// This program records a continuous backup of this build, for all later versions to restore. README.md says when.
import { mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { temporaryDirectory, until } from "@raftkv/kit";
import { planCluster } from "@raftkv/kit/cluster";
import { ROOT_LOGIN } from "../asking.js";
import { TODAY } from "../build.js";
import { runTool } from "../run-tool.js";
import { writeJobs } from "../stored/jobs.js";
import {
  readStreams,
  tryLogins,
  writeBeforeCheckpoint,
  writeBehindCheckpoint,
} from "../stored/streams-and-users.js";
import { RECORDED, askBackup } from "./recorded.js";
import type { Expected } from "./recorded.js";

const folder = temporaryDirectory();
const [backupTo, backupKeyFile] = [join(folder, "backups"), join(folder, "backup.key")];
mkdirSync(backupTo);
writeFileSync(backupKeyFile, `${"0123456789abcdef".repeat(4)}\n`);
const settings = { backupTo, backupKeyFile, backupEveryMs: 50 };
const cluster = await planCluster({ processes: true, nodes: 1, settings });
try {
  const { clusterId } = await cluster.start();
  const hashes: Record<string, string> = {};
  const noteHash = async (): Promise<void> => {
    const { hash, hashRevision } = await cluster.status("n1", true);
    hashes[`${hashRevision}`] = hash ?? "";
    await until(
      "the backup has caught up",
      async () => (await cluster.status("n1")).backup?.revision === hashRevision,
    );
  };
  await noteHash();
  const client = await cluster.connect({ clientName: "recorder" });
  await writeBeforeCheckpoint(client, cluster.endpoint("n1"));
  await client.put("turn", "first", { lease: await client.lease({ ttlSeconds: 86_400 }) });
  await client.put("gone", Uint8Array.of(0, 0xff));
  await noteHash();
  const { revision } = await client.delete("gone");
  await client.undo(revision);
  await client.compact(revision);
  await noteHash();

  // A leader replaces a snapshot whose manifest is damaged. A replay must then arrive at that second snapshot's hash.
  const snapshots = join(backupTo, clusterId ?? "", "snapshots");
  const manifest = join(snapshots, readdirSync(snapshots)[0] ?? "");
  const intact = readFileSync(manifest);
  writeFileSync(manifest, "");
  await cluster.restart();
  await until("a second snapshot exists", () => readdirSync(snapshots).length === 2);
  writeFileSync(manifest, intact);

  await writeBehindCheckpoint(client);
  await writeJobs(client);
  const { streams } = await readStreams(client);
  await noteHash();
  await client.auth.enable({ force: true });
  const logins = await tryLogins(TODAY, cluster.endpoint("n1"));
  await (await cluster.connect(ROOT_LOGIN)).put("last", "by root");
  await cluster.stop("n1");
  const expected: Expected = { hashes, streams, logins, changes: await askBackup(folder, "backup changes") };
  writeFileSync(join(folder, "expected.json"), JSON.stringify(expected));
  const { archive = "" } = RECORDED.at(-1) ?? {};
  mkdirSync(dirname(archive), { recursive: true });
  await runTool(
    "tar",
    ["--owner=0", "--group=0", "--numeric-owner", "-czf", archive, ...readdirSync(folder)],
    folder,
  );
  console.log(archive);
} finally {
  await cluster.killAll();
  for (const path of [folder, cluster.dir]) rmSync(path, { recursive: true, force: true });
}
// The worker of `writeJobs` never finishes its job.
process.exit(0);
