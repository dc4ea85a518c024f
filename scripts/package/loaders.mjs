// The ways in which programs load the client. Each puts and gets a key, in a project that has installed the tarball.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Failure, installStep, step } from "./steps.mjs";
import { withCluster } from "./trial.mjs";

const USE = `async function use({ connect }) {
  const client = await connect({ endpoints: process.env.ENDPOINTS });
  await client.put("loaded", "yes", { ttlSeconds: 86_400 });
  const text = (await client.get("loaded")).text();
  await client.close();
  if (text !== "yes") throw new Error(text);
}`;
const IMPORT = `import * as raftkv from "raftkv";\n${USE}\n`;
const PROGRAM = { "app.mjs": `${IMPORT}use(raftkv).then(() => console.log("ok"));` };
const TEST = `test("a key", () => use(raftkv), 60_000);`;
const REQUIRING_TEST = `const raftkv = require("raftkv");\n${USE}\n${TEST}`;

/** Returns the first code block of the manual that has this text, so that the recipe is run as printed. */
function printed(text) {
  const blocks = readFileSync("docs/platforms.md", "utf8").match(/(?<=^```\w+\n)[^]*?(?=^```$)/gm);
  const block = blocks.find((one) => one.includes(text));
  if (block === undefined) throw new Failure(`docs/platforms.md has no block with ${text}`);
  return block;
}

const BABEL = ["jest@30", "@babel/core@7", "@babel/preset-env@7"];
const JSDOM = "jest-environment-jsdom@30";
const compiled = () => ({ "jest.config.js": printed("babel-jest"), "a.test.js": REQUIRING_TEST });
const AS_MODULES = {
  files: () => ({ "jest.config.js": "module.exports = { transform: {} };", "a.test.mjs": IMPORT + TEST }),
  run: () => "NODE_OPTIONS=--experimental-vm-modules npx jest",
};
const WEBPACK = `require("webpack")({ mode: "production", target: "node", entry: "./app.mjs" }, (error, stats) => {
  if (error) throw error;
  // ws asks for two optional addons, and webpack warns that they are missing.
  const { errors, warnings } = stats.toJson();
  for (const { message } of [...errors, ...warnings])
    if (!/bufferutil|utf-8-validate/.test(message)) throw new Error(message);
});`;

/** The projects are CommonJS. `run` returns a line for `sh`, and `bundle` must not name the project's folder. */
export const LOADERS = {
  jest: {
    title: "Jest, compiled to CommonJS by Babel",
    tools: BABEL,
    files: compiled,
    run: () => "npx jest",
  },
  "jest-typescript": {
    title: "Jest, compiled to CommonJS by ts-jest, as in NestJS",
    tools: ["jest@30", "ts-jest@29", "typescript@5"],
    files: () => ({
      "jest.config.js": `${printed("babel-jest")}
        module.exports.transform = { "\\\\.[jt]s$": ["ts-jest", { tsconfig: { allowJs: true, esModuleInterop: true, target: "es2023" } }] };`,
      "a.test.js": REQUIRING_TEST,
    }),
    run: () => "npx jest",
  },
  "jest-modules": { title: "Jest's mode for ES modules", tools: ["jest@30"], ...AS_MODULES },
  "jest-jsdom": {
    title: "Jest with jsdom, compiled to CommonJS",
    tools: [...BABEL, JSDOM],
    files: compiled,
    run: () => "npx jest --env jsdom",
  },
  "jest-jsdom-modules": {
    title: "Jest with jsdom, in its mode for ES modules",
    tools: ["jest@30", JSDOM],
    ...AS_MODULES,
    run: () => `${AS_MODULES.run()} --env jsdom`,
  },
  vitest: {
    title: "Vitest",
    tools: ["vitest@3"],
    files: () => ({ "a.test.mjs": `import { test } from "vitest";\n${IMPORT}${TEST}` }),
    run: () => "npx vitest run",
  },
  esbuild: {
    title: "esbuild's bundle in CommonJS",
    tools: ["esbuild"],
    run: () => "npx esbuild app.mjs --bundle --platform=node --outfile=dist/app.js",
    bundle: "dist/app.js",
  },
  "esbuild-module": {
    title: "esbuild's bundle as an ES module",
    tools: ["esbuild"],
    run: () => `PATH="node_modules/.bin:$PATH"; ${printed("--banner")}`,
    bundle: "dist/app.mjs",
  },
  webpack: {
    title: "webpack's bundle",
    tools: ["webpack@5"],
    files: () => ({ ...PROGRAM, "build.js": WEBPACK }),
    run: () => "node build.js",
    bundle: "dist/main.js",
  },
  bun: {
    title: "Bun",
    tools: ["bun"],
    run: () => "npx bun app.mjs | grep -x ok",
  },
  deno: { title: "Deno", tools: ["deno"], run: () => "npx deno run -A app.mjs | grep -x ok" },
};

/** Installs the tarball and the loader's tools, and runs its program against three nodes. */
export async function tryLoader(shell, tarball, { bundle, files = () => PROGRAM, run, tools }) {
  for (const [name, text] of Object.entries({ "package.json": "{}", ...files() }))
    writeFileSync(join(shell.cwd, name), text);
  await installStep(["npm", "install", tarball, ...tools], shell);
  await withCluster(shell, ["npx", "raftkv"], async (endpoints) => {
    const env = { ...shell.env, ENDPOINTS: endpoints.join() };
    await step(["sh", "-c", run()], { ...shell, env });
    if (bundle === undefined) return;
    const text = readFileSync(join(shell.cwd, bundle), "utf8");
    if (text.includes(shell.cwd)) throw new Failure(`${bundle} names the folder in which it was built`);
    // The bundle runs where no library can be found.
    const alone = `${shell.cwd}-${bundle.replace("/", "-")}`;
    writeFileSync(alone, text);
    await step(["node", alone], { ...shell, env, expected: /^ok$/m });
  });
}
