// A copy of the checkout that holds all mutants at once, so that nothing is compiled for a single one.
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { packageFolders } from "../install.mjs";
import { runMocha } from "../suite/mocha.mjs";
import { probe } from "./sites.mjs";

/** These folders are large, and hold nothing that gets a probe. */
const LINKED = [".checkout/pnpm", ".checkout/released", "node_modules/.pnpm"];
/** The simulator's bundle drops the import of the probe, so the module that loads that bundle gets one too. */
const SIMULATOR = "tests/kit/src/sim/product.ts";

/** Copies the built checkout to `top`, puts probes into its sources, and builds it again. */
export function makeCopy(root, top, sites) {
  const filter = (path) => ![".git", ...LINKED].includes(relative(root, path));
  cpSync(root, top, { recursive: true, verbatimSymlinks: true, filter });
  for (const path of LINKED) if (existsSync(join(root, path))) symlinkSync(join(root, path), join(top, path));
  const imported = `import ${JSON.stringify(join(top, "scripts/draw/probe.mjs"))};`;
  for (const file of new Set([...sites.map((site) => site.file), SIMULATOR])) {
    const firstId = sites.findIndex((site) => site.file === file);
    const code = readFileSync(join(top, file), "utf8");
    writeFileSync(
      join(top, file),
      imported + (firstId === -1 ? code : probe(file, code, (at) => firstId + at).code),
    );
  }
  execFileSync(process.execPath, ["scripts/strip-types.mjs", ...packageFolders()], { cwd: top });
  execFileSync(process.execPath, ["scripts/bundle.mjs"], { cwd: top });
}

/** Runs test files in a copy, with the site numbered `mutant` switched on. Resolves with the failures and the probe's notes. */
export async function runIn(top, files, { mutant = null, titles = null, isNoting = false, silenceMs }) {
  const temporary = `${top}-tmp`;
  mkdirSync(temporary);
  writeFileSync(join(top, "order.json"), JSON.stringify({ mutant, titles, isNoting }));
  writeFileSync(join(top, "notes.jsonl"), "");
  const { failed } = await runMocha(files, {
    silenceMs,
    cwd: top,
    output: "ignore",
    args: ["--reporter", "./scripts/draw/reporter.mjs", ...(isNoting ? [] : ["--bail"])],
    env: {
      ...process.env,
      TMPDIR: temporary,
      RAFTKV_TEST_TIERS: "quick,ci",
      RAFTKV_TEST_EXIT_GRACE_MS: "3000",
    },
  });
  rmSync(temporary, { recursive: true, force: true, maxRetries: 3 });
  const lines = readFileSync(join(top, "notes.jsonl"), "utf8").split("\n").slice(0, -1);
  return { failed, notes: lines.map((line) => JSON.parse(line)) };
}
