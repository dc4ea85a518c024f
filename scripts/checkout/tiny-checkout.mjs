// A test fixture with the real scripts and root package.json, two tiny packages, and a fake pnpm that needs no
// registry.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, cpSync, mkdirSync, realpathSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { signalGroup } from "../child.mjs";
import { manifestOf } from "../install.mjs";
import { inTemporaryFolder, userEnvironment } from "../package/steps.mjs";

const { name, version, type, bin, files, scripts, packageManager } = manifestOf(".");

/** The fake logs each install to `installs`. While a file `hold` exists, it hangs in a child that ignores Ctrl-C. */
const PNPM = `#!/bin/sh
[ "$1" = --version ] && exec echo ${packageManager.split("@")[1]}
echo $$ >> installs
[ -d node_modules/library ] && exit
mkdir -p node_modules/library/lib packages/cli/node_modules/@raftkv
while [ -e hold ]; do sleep 0.02; done &
wait
echo "some code" > node_modules/library/lib/index.js
ln -s "${realpathSync("node_modules/typescript")}" node_modules/typescript
ln -s "${realpathSync("node_modules/rolldown")}" node_modules/rolldown
ln -s ../../../a packages/cli/node_modules/@raftkv/a
mkdir node_modules/.pnpm
cp pnpm-lock.yaml node_modules/.pnpm/lock.yaml
touch node_modules/.modules.yaml
`;

/** The fake `cluster` command comes up once no file `slow` exists. Other commands print whether it was up. */
const MAIN = `import { a } from "@raftkv/a";
const { existsSync, writeFileSync } = (globalThis as any).process.getBuiltinModule("node:fs");
if ((globalThis as any).process.argv[2] === "cluster") {
  console.error("starting");
  setInterval(() => {
    if (existsSync("slow") || existsSync("up")) return;
    writeFileSync("up", "");
    console.error("The cluster is up.");
  }, 20);
} else console.log(a, existsSync("up") ? "up" : "down");
`;

export function write(root, contents) {
  for (const [path, content] of Object.entries(contents)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), typeof content === "string" ? content : JSON.stringify(content));
  }
}

export function writeTinyCheckout(root) {
  for (const path of ["scripts", dirname(bin.raftkv)]) cpSync(path, join(root, path), { recursive: true });
  const compilerOptions = {
    composite: true,
    emitDeclarationOnly: true,
    module: "nodenext",
    rootDir: "src",
    outDir: "dist",
    types: [],
  };
  Object.assign(compilerOptions, {
    tsBuildInfoFile: "dist/.tsbuildinfo",
    lib: ["es2015"],
    skipLibCheck: true,
  });
  const part = { version, type, files: ["dist"], exports: { ".": { default: "./dist/index.js" } } };
  const exports = { ".": "./packages/cli/dist/index.js" };
  write(root, {
    "package.json": { name, version, type, bin, files, scripts, packageManager, exports },
    "tsconfig.json": { files: [], references: [{ path: "packages/cli" }] },
    ...Object.fromEntries(
      [
        "README.md",
        "CHANGELOG.md",
        "docs/a.md",
        "contrib/prometheus/a.yml",
        "LICENSE",
        "pnpm-lock.yaml",
        "pnpm-workspace.yaml",
        "tests/none",
      ].map((path) => [path, ""]),
    ),
    "tools/pnpm": PNPM,
    "packages/a/package.json": { ...part, name: "@raftkv/a" },
    "packages/a/tsconfig.json": { compilerOptions },
    "packages/a/src/index.ts": "export const a: number = 1;",
    "packages/cli/package.json": {
      ...part,
      name: "@raftkv/cli",
      files: ["bin", "dist"],
      dependencies: { "@raftkv/a": "*" },
    },
    "packages/cli/tsconfig.json": { compilerOptions, references: [{ path: "../a" }] },
    "packages/cli/src/index.ts": 'import { a } from "@raftkv/a";\nexport const one = a;',
    "packages/cli/src/main.ts": `declare const console: any, setInterval: any;\n${MAIN}`,
  });
  chmodSync(join(root, "tools/pnpm"), 0o755);
}

/**
 * Calls `use` with the `shell` of a new tiny checkout and with `type(line)`, which starts a command as if in its own
 * terminal. Commands that are still running afterwards are killed.
 */
export function inTinyCheckout(use) {
  return inTemporaryFolder(async (folder) => {
    const cwd = join(folder, "tiny checkout");
    writeTinyCheckout(cwd);
    const env = {
      ...userEnvironment([join(cwd, "tools")]),
      npm_config_cache: join(folder, "cache"),
      NODE_EXTRA_CA_CERTS: "",
    };
    const commands = [];
    const typeLine = (line) => {
      const child = spawn("sh", ["-c", `exec ${line}`], {
        cwd,
        env,
        detached: true,
        stdio: ["ignore", "pipe", "pipe"],
      });
      const command = {
        pid: child.pid,
        out: "",
        err: "",
        ended: once(child, "close").then(([code]) => code),
      };
      command.signal = (signal) =>
        child.exitCode === null && child.signalCode === null && signalGroup(child.pid, signal);
      child.stdout.on("data", (text) => (command.out += text));
      child.stderr.on("data", (text) => (command.err += text));
      commands.push(command);
      return command;
    };
    try {
      return await use({ shell: { cwd, env }, type: typeLine });
    } finally {
      for (const command of commands) command.signal("SIGTERM");
      await Promise.all(commands.map(({ ended }) => ended));
    }
  });
}
