// `npm run check node-versions -- [VERSION…]` installs and uses the tarball with each version of the npm package
// `node`.
// Without arguments, it also rewrites the table in contrib/README.md.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { packInto } from "./fresh.mjs";
import {
  attempt,
  exitCodeOf,
  fetchTool,
  inTemporaryFolder,
  installStep,
  newProject,
  step,
} from "./steps.mjs";
import { tryProject } from "./trial.mjs";

export const VERSIONS = ["20", "22", "24", "26"];
const PAGE = "contrib/README.md";
const TABLE = /^\| Node\.js \|.*\n(?:\|.*\n)+/m;

/** `rows` are pairs of a version and its result. */
function tableOf(rows) {
  const lines = rows.map((row) => `| ${row.join(" | ")} |\n`);
  return `| Node.js | ${process.platform} ${process.arch} |\n|---|---|\n${lines.join("")}`;
}

/** @throws {Error} the page has no such table. */
export function withTable(page, rows) {
  if (!TABLE.test(page)) throw new Error(`${PAGE} has no table that begins with "| Node.js |"`);
  return page.replace(TABLE, () => tableOf(rows));
}

async function tryVersion(wanted, tarball, folder) {
  const row = [wanted, "could not be fetched"];
  const failure = await attempt(`Node.js ${wanted}`, async () => {
    const shell = newProject(join(folder, wanted), [await fetchTool(`node@${wanted}`, folder)]);
    // If the binary were missing, the machine's own Node.js would run unnoticed.
    const expected = new RegExp(`^v${wanted}\\b`);
    row[0] = (await step(["node", "--version"], { ...shell, expected })).trim().slice(1);
    row[1] = "does not install";
    await installStep(["npm", "install", tarball], shell);
    row[1] = "fails";
    await tryProject(shell);
    row[1] = "works";
  });
  return { row, failure };
}

/** Resolves with an exit code, as `checkPackages` does. */
export async function checkVersions(args) {
  const wrong = args.find((version) => !/^\d+(?:\.\d+){0,2}$/.test(version));
  if (wrong !== undefined) {
    console.error(`error: "${wrong}" is no version of Node.js, such as 24 or 22.12.0`);
    return 2;
  }
  return inTemporaryFolder(async (folder) => {
    let tarball = "";
    if ((await attempt("packing", async () => ([tarball] = await packInto(folder)))) !== null) return 1;
    const results = [];
    for (const version of args.length > 0 ? new Set(args) : VERSIONS)
      results.push(await tryVersion(version, tarball, folder));
    const rows = results.map(({ row }) => row);
    process.stdout.write(tableOf(rows));
    if (args.length === 0) writeFileSync(PAGE, withTable(readFileSync(PAGE, "utf8"), rows));
    return exitCodeOf(results.map(({ failure }) => failure));
  });
}
