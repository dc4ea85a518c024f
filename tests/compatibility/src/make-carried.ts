// This program regenerates the files in `carried/` from a release. README.md says when to run it.
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@raftkv/kit";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES, carried } from "./releases.js";
import type { Release } from "./releases.js";
import { runTool } from "./run-tool.js";
import { ARCHIVE } from "./stored/carried.js";
import { REPLAY_ARCHIVE, writeReplay } from "./stored/replay.js";
import { writeStored } from "./stored/write.js";
import { Facts } from "./surface/facts.js";
import { PARTS, RECORDED_SURFACE } from "./surface/parts.js";

async function makeSurface(release: Release): Promise<void> {
  const build = await releasedBuild(release);
  for (const { file, read } of PARTS) {
    const lines = (await read(build)).missingIn(new Facts()).map((line) => `${line}\n`);
    const path = join(RECORDED_SURFACE, file);
    writeFileSync(path, lines.sort().join(""));
    console.log(`${path}: ${lines.length} lines`);
  }
}

async function makeArchive(release: Release, name: string, write: typeof writeStored): Promise<void> {
  const folder = temporaryDirectory();
  const archive = carried(release, name);
  try {
    await write(await releasedBuild(release), release, folder);
    const owners = ["--owner=0", "--group=0", "--numeric-owner"];
    await runTool("tar", [...owners, "-czf", archive, ...readdirSync(folder)], folder);
    console.log(archive);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

const MAKERS = new Map([
  ["surface", makeSurface],
  ["stored", (release) => makeArchive(release, ARCHIVE, writeStored)],
  ["replay", (release) => makeArchive(release, REPLAY_ARCHIVE, writeReplay)],
]);

const [version, what = "", ...more] = process.argv.slice(2);
const release = RELEASES.find((one) => one.version === version);
const make = MAKERS.get(what);
const obstacle = release === undefined ? null : whyNoReleasedBuild(release);
if (release === undefined || make === undefined || more.length > 0 || obstacle !== null) {
  const versions = RELEASES.map((one) => one.version).join("|");
  console.error(`error: ${obstacle ?? `say what to make: ${versions} ${[...MAKERS.keys()].join("|")}`}`);
  process.exitCode = 2;
} else {
  mkdirSync(carried(release, ""), { recursive: true });
  await make(release);
}
