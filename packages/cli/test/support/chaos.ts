import { readFileSync, readdirSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { seed, temporaryDirectory } from "@raftkv/kit";
import { expect } from "chai";
import { startCommand } from "./process.js";

export const examplePath = (name: string): string =>
  fileURLToPath(new URL(`../../../../examples/dist/chaos/${name}.js`, import.meta.url));

/** Returns the arguments that run the guide's service with its check. */
export const service = (): string[] => [
  `--check='${process.execPath}' '${examplePath("two-writes")}' check`,
  "--",
  process.execPath,
  examplePath("two-writes"),
];

/** Returns the arguments that run one of the guide's examples again and again. */
export const example = (name: string): string[] => ["--repeat", "--", process.execPath, examplePath(name)];

export function fileOf(pid: string, name: string): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, "utf8");
  } catch {
    return "";
  }
}

/** Starts the command with a temporary directory of its own, by which its files and its nodes can be found. */
export function chaos(args: readonly string[], env: Record<string, string> = {}, cwd = temporaryDirectory()) {
  const TMPDIR = temporaryDirectory();
  const command = startCommand(["chaos", `--seed=${seed()}`, ...args], cwd, { ...env, TMPDIR });
  const nodes = () => readdirSync("/proc").filter((pid) => fileOf(pid, "cmdline").includes(TMPDIR));
  const ends = async (code: number | null, last: RegExp): Promise<void> => {
    expect(await command.ended(), command.output()).to.equal(code);
    expect(command.output(), command.output()).to.match(last);
    expect(nodes()).to.deep.equal([]);
  };
  return { ...command, ends, nodes, files: () => readdirSync(TMPDIR, { recursive: true }) };
}

/** Skips the current suite except on Linux, because the tests find a run's processes in /proc. */
export function onlyOnLinux(): void {
  before(function () {
    if (process.platform !== "linux") this.skip();
  });
}
