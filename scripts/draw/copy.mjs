// A copy of the checkout that holds all mutants at once, so that nothing is compiled for a single one.
import { execFileSync } from "node:child_process";
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { runMocha } from "../suite/mocha.mjs";
import { probe, reprobe } from "./sites.mjs";

/** These folders are large, and hold nothing that gets a probe. */
const LINKED = [".checkout/pnpm", ".checkout/released", "node_modules/.pnpm"];
/** The simulator bundles the sources after it has patched them, and its patches quote their text. */
const SIMULATOR = { file: "tests/kit/dist/sim/bundle.js", original: "return PER_PROCESS.includes(file)" };

/** Copies the built checkout to `top`, and puts probes into its compiled modules, its command and its simulator. */
export function makeCopy(root, top, sites) {
  const filter = (path) => ![".git", ...LINKED].includes(relative(root, path));
  cpSync(root, top, { recursive: true, verbatimSymlinks: true, filter });
  for (const path of LINKED) if (existsSync(join(root, path))) symlinkSync(join(root, path), join(top, path));
  const change = (file, how) => writeFileSync(join(top, file), how(readFileSync(join(top, file), "utf8")));
  const importOf = (name) => JSON.stringify(join(top, "scripts/draw", name));
  const probed = {};
  for (const file of new Set(sites.map((site) => site.file))) {
    const firstId = sites.findIndex((site) => site.file === file);
    const source = probe(file, readFileSync(join(top, file), "utf8"), (at) => firstId + at);
    probed[file] = { firstId, changes: source.sites.map(({ change }) => change), code: source.code };
    const compiled = file.replace("/src/", "/dist/").replace(/\.ts$/, ".js");
    change(compiled, (code) => `import ${importOf("probe.mjs")};${reprobe(compiled, code, probed[file])}`);
  }
  writeFileSync(join(top, "probed.json"), JSON.stringify(probed));
  change(SIMULATOR.file, (code) => {
    if (!code.includes(SIMULATOR.original))
      throw new Error(`${SIMULATOR.file} lacks "${SIMULATOR.original}"`);
    const call = "code = probedSource(file, code, patches);";
    return `import ${importOf("probe.mjs")};import { probedSource } from ${importOf("simulated.mjs")};${code.replace(SIMULATOR.original, `${call} $&`)}`;
  });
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
