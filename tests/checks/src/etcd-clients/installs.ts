import { execFile, spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { copyFileSync, existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const PROGRAMS = fileURLToPath(new URL("../../src/etcd-clients/programs", import.meta.url));
const CACHE = join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "raftkv", "etcd-clients");

type Command = readonly [program: string, ...args: string[]];

interface Language {
  readonly name: string;
  /** A command that succeeds if the language is installed. */
  readonly probe: Command;
  readonly needs: string;
  /** Commands that run once, in the language's cache folder. */
  readonly install: readonly Command[];
  /** Returns the command that runs `file`, which has been copied to the cache folder. */
  command(file: string, folder: string): Promise<Command>;
}

export interface Program {
  readonly name: string;
  readonly language: Language;
  readonly file: string;
}

const NODE: Language = {
  name: "node",
  probe: ["npm", "--version"],
  needs: "npm",
  install: [["npm", "install", "--prefix", ".", "--ignore-scripts", "--no-audit", "etcd3@1.1.2"]],
  command: async (file) => [process.execPath, file],
};

// etcd3's generated code does not load with a newer protobuf, and its locks cannot wait with a newer tenacity.
const PYTHON_PACKAGES = [
  "etcd3==0.12.0",
  "protobuf<3.21",
  "tenacity<7",
  "etcd3gw==2.8.0",
  "patroni[etcd3,psycopg2-binary]==4.1.5",
];
const PYTHON: Language = {
  name: "python",
  probe: ["python3", "-c", "import ensurepip, venv"],
  needs: "python3 with venv (Debian: apt-get install python3-venv)",
  install: [
    ["python3", "-m", "venv", "."],
    ["bin/python", "-m", "pip", "install", "--no-compile", ...PYTHON_PACKAGES],
  ],
  command: async (file, folder) => [join(folder, "bin", "python"), "-u", file],
};

const GO: Language = {
  name: "go",
  probe: ["go", "version"],
  needs: "Go 1.24 or later",
  install: [
    ["go", "mod", "init", "program"],
    ["go", "get", "go.etcd.io/etcd/client/v3@v3.6.5"],
  ],
  async command(file, folder) {
    await run(["go", "build", "-mod=mod", "-o", "program", file], folder);
    return [join(folder, "program")];
  },
};

export const ALL_PROGRAMS: readonly Program[] = [
  { name: "npm-etcd3", language: NODE, file: "etcd3.cjs" },
  { name: "python-etcd3", language: PYTHON, file: "with_etcd3.py" },
  { name: "etcd3gw", language: PYTHON, file: "with_etcd3gw.py" },
  { name: "patroni", language: PYTHON, file: "with_patroni.py" },
  { name: "clientv3", language: GO, file: "clientv3.go" },
];

/** This program runs against raftkv only; see `restarts.ts`. */
export const RESTARTS: Program = { name: "restarts", language: GO, file: "restarts.go" };

/** So does this one; see `range-stream.ts`. */
export const RANGE_STREAM: Program = {
  name: "range-stream",
  language: {
    ...GO,
    needs: "Go 1.26 or later",
    install: [
      ["go", "mod", "init", "program"],
      ["go", "get", "go.etcd.io/etcd/client/v3@v3.7.4"],
    ],
  },
  file: "range_stream.go",
};

/** Returns the reason why the program cannot run on this machine, or null. */
export function languageMissing({ language }: Program): string | null {
  const [program, ...args] = language.probe;
  return spawnSync(program, args).status === 0 ? null : `it needs ${language.needs}`;
}

/** Installs the program's library unless it is cached, and returns the command that runs the program. */
export async function prepare({ file, language }: Program, log: (line: string) => void): Promise<Command> {
  const version = createHash("sha256").update(JSON.stringify(language.install)).digest("hex").slice(0, 8);
  const folder = join(CACHE, `${language.name}-${version}`);
  const installed = join(folder, "installed");
  if (!existsSync(installed)) {
    log(`installing the clients for ${language.name} in ${folder}`);
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder, { recursive: true });
    for (const command of language.install) await run(command, folder);
    writeFileSync(installed, "");
  }
  copyFileSync(join(PROGRAMS, file), join(folder, file));
  return language.command(join(folder, file), folder);
}

async function run([program, ...args]: Command, cwd: string): Promise<void> {
  await promisify(execFile)(program, args, { cwd });
}
