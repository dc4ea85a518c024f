// Compiles TypeScript projects: the current examples, and those of the last release, against `raftkv`.
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { TSC } from "../build.mjs";
import { manifestOf } from "../install.mjs";
import { installStep, step } from "./steps.mjs";

const RELEASED_COMMIT = "2974fe609cdab75d60971cf9e1631fb603cda338";

export const STRICT = {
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

/** Compiles the project's `src` with Node.js's and with a bundler's module resolution, and loads each entry point. */
async function compileAndLoad(shell, names, client) {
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
}

/** The project must have `raftkv` installed. */
export async function tryTypes(shell, examples = "examples") {
  // The order service needs Express and other libraries, which the project does not have.
  const filter = (path) => !/(order-service|tracing)\.ts$/.test(path);
  cpSync(join(examples, "src"), join(shell.cwd, "src"), { recursive: true, filter });
  await compileAndLoad(
    shell,
    ["raftkv", "raftkv/adapters", "raftkv/embed", "raftkv/http", "raftkv/node", "raftkv/testing"],
    "raftkv",
  );
  await step(["node", "--test", "dist/counter.test.js"], { ...shell, expected: /pass [1-9]/ });
}

/** Does the same with the examples of 0.13.0, from git's history. */
export async function tryReleasedPrograms(shell) {
  const archive = join(shell.cwd, "released.tar");
  await step(["git", "archive", `--output=${archive}`, RELEASED_COMMIT, "examples/src"]);
  await step(["tar", "-xf", archive], shell);
  await tryTypes(shell, join(shell.cwd, "examples"));
}

/** The project must have `@raftkv/client` installed. */
export function tryClientTypes(shell) {
  mkdirSync(join(shell.cwd, "src"));
  return compileAndLoad(shell, ["@raftkv/client", "@raftkv/client/adapters"], "@raftkv/client");
}
