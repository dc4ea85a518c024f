// Writes what lies in `carried/`, with the released commit as git's history has it. README.md says when to run it.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { CARRIED } from "./build.js";
import type { Build } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { runTool } from "./run-tool.js";
import { ARCHIVE } from "./stored/carried.js";
import { writeStored } from "./stored/write.js";
import { PARTS } from "./surface/parts.js";

async function makeSurface(build: Build): Promise<void> {
  for (const { file, read } of PARTS) {
    const facts = await read(build);
    writeFileSync(file, facts.toString());
    console.log(`${file}: ${facts.size} facts`);
  }
}

async function makeStored(build: Build): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), "raftkv-carried-"));
  try {
    await writeStored(build, folder);
    const files = ["n1", "saved.snap", "expected.json"];
    await runTool("tar", ["--owner=0", "--group=0", "--numeric-owner", "-czf", ARCHIVE, ...files], folder);
    console.log(ARCHIVE);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

const [what, ...more] = process.argv.slice(2);
const make = what === "surface" ? makeSurface : what === "stored" ? makeStored : null;
const obstacle = whyNoReleasedBuild();
if (make === null || more.length > 0 || obstacle !== null) {
  console.error(`error: ${obstacle ?? "say what to make: surface or stored"}`);
  process.exitCode = 2;
} else {
  mkdirSync(CARRIED, { recursive: true });
  await make(await releasedBuild());
}
