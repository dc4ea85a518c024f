import { execFile, execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

/** Debian installs the sources of Go libraries here, so the build downloads nothing. */
const GO_PATH = "/usr/share/gocode";
const SOURCES = fileURLToPath(new URL("../../loader-go", import.meta.url));
const OUTPUT = fileURLToPath(new URL("..", import.meta.url));

/** Returns the first line that `command arg` prints, or null if the command is missing or fails. */
export function versionOf(command: string, arg: string): string | null {
  try {
    return (
      execFileSync(command, [arg], { encoding: "utf8", stdio: ["ignore", "pipe", "ignore"] }).split(
        "\n",
      )[0] ?? ""
    );
  } catch {
    return null;
  }
}

/** Returns what must be installed to compile a peer's loader, or null if nothing is missing. */
export function missingForLoader(library: string, debianPackage: string): string | null {
  const wanted = [];
  if (versionOf("go", "version") === null) wanted.push("golang-go");
  if (!existsSync(join(GO_PATH, "src", library))) wanted.push(debianPackage);
  return wanted.length === 0 ? null : `its loader is written in Go: apt-get install ${wanted.join(" ")}`;
}

/** Compiles bench/loader-go and returns the program's path. Go's cache makes later builds fast. */
export async function compileLoader(): Promise<string> {
  const program = join(OUTPUT, "loader-etcd");
  const env = { ...process.env, GO111MODULE: "off", GOPATH: GO_PATH, GOFLAGS: "", GOPROXY: "off" };
  await promisify(execFile)("go", ["build", "-o", program, "."], { cwd: SOURCES, env });
  return program;
}
