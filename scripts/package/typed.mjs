// Compiles TypeScript projects: the current examples against `raftkv`, and those of 0.1.0 against `@raftkv/*`.
import { cpSync, readdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { TSC } from "../build.mjs";
import { manifestOf } from "../install.mjs";
import { packagesIn } from "./parts.mjs";
import { installStep, step } from "./steps.mjs";
import { withCluster } from "./trial.mjs";

const RELEASED_COMMIT = "dab73c152fac481edba1999229fc9a18a09eacb3";

const STRICT = {
  target: "es2023",
  lib: ["es2023"],
  types: ["node"],
  strict: true,
  exactOptionalPropertyTypes: true,
  noUncheckedIndexedAccess: true,
  // The packages' own declarations are checked too.
  skipLibCheck: false,
  rootDir: "src",
  outDir: "dist",
};

/**
 * Returns a program that imports every name. It compiles only if the types of `client` exist and reject a wrong call.
 */
const importsOfAll = (names, client) => `import type { Client } from "${client}";
${names.map((name, at) => `import * as entry${at} from "${name}";`).join("\n")}

for (const entry of [${names.map((_, at) => `entry${at}`).join(", ")}]) {
  if (Object.keys(entry).length === 0) throw new Error("an entry point exports nothing");
}
// @ts-expect-error a number is no key
export const wrong = (client: Client): unknown => client.put(5, "v");
`;

/** Compiles the project's `src` with Node.js's and with a bundler's module resolution, and runs the examples' test. */
async function compileAndTest(shell, names, client) {
  const types = `@types/node@${manifestOf(".").devDependencies["@types/node"]}`;
  await installStep(["npm", "install", "--save-dev", types], shell);
  writeFileSync(join(shell.cwd, "src", "every-import.ts"), importsOfAll(names, client));
  for (const modules of [
    { module: "preserve", moduleResolution: "bundler", noEmit: true },
    { module: "nodenext" },
  ]) {
    const config = { compilerOptions: { ...STRICT, ...modules }, include: ["src"] };
    writeFileSync(join(shell.cwd, "tsconfig.json"), JSON.stringify(config));
    await step(["node", resolve(TSC), "--project", "."], shell);
  }
  await step(["node", "dist/every-import.js"], shell);
  await step(["node", "--eval", names.map((name) => `require("${name}");`).join("")], shell);
  await step(["node", "--test", "dist/counter.test.js"], { ...shell, expected: /pass [1-9]/ });
}

/** The project must have `raftkv` installed. */
export function tryTypes(shell) {
  // The order service needs Express and other libraries, which the project does not have.
  const filter = (path) => !/(order-service|tracing)\.ts$/.test(path);
  cpSync(join("examples", "src"), join(shell.cwd, "src"), { recursive: true, filter });
  return compileAndTest(
    shell,
    ["raftkv", "raftkv/adapters", "raftkv/embed", "raftkv/http", "raftkv/node", "raftkv/testing"],
    "raftkv",
  );
}

/** Runs the examples of 0.1.0 and their test from git's history. The project must have `@raftkv/*` installed. */
export async function tryReleasedPrograms(shell) {
  const archive = join(shell.cwd, "released.tar");
  await step(["git", "archive", `--output=${archive}`, `${RELEASED_COMMIT}:examples`, "src"]);
  await step(["tar", "-xf", archive], shell);
  const programs = readdirSync(join(shell.cwd, "src")).filter((name) => !name.endsWith(".test.ts"));
  const names = packagesIn(".").map(({ manifest }) => manifest.name);
  await compileAndTest(shell, names, "@raftkv/client");
  await withCluster(shell, ["node", "node_modules/@raftkv/cli/bin/raftkv.cjs"], async (endpoints) => {
    for (const name of programs)
      await step(["node", join("dist", name.replace(/\.ts$/, ".js")), endpoints.join()], shell);
  });
}
