import { execFile, spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import type { Target } from "../raw-socket.js";

const MODULE = "github.com/summerwind/h2spec/cmd/h2spec@v2.2.1+incompatible";
const CACHE = resolve("node_modules", ".cache", "h2spec");

export interface H2specVerdict {
  /** The last line of h2spec's output, which has the totals. */
  readonly summary: string;
  readonly failed: readonly string[];
}

/** Finds h2spec on the PATH, or builds it once with Go. Returns null if neither works. */
export function findH2spec(): string | null {
  if (spawnSync("h2spec", ["--version"]).status === 0) return "h2spec";
  const built = resolve(CACHE, "h2spec");
  if (!existsSync(built))
    spawnSync("go", ["install", MODULE], { env: { ...process.env, GOBIN: CACHE }, stdio: "inherit" });
  return existsSync(built) ? built : null;
}

export async function runH2spec(
  program: string,
  { host, port }: Target,
  isSecure: boolean,
): Promise<H2specVerdict> {
  const args = [
    "--strict",
    "--host",
    host,
    "--port",
    String(port),
    ...(isSecure ? ["--tls", "--insecure"] : []),
  ];
  const output = await new Promise<string>((done) =>
    execFile(program, args, (_, out, err) => done(out + err)),
  );
  const failures = output.split("\nFailures:")[1] ?? "";
  return {
    summary: output.trim().split("\n").at(-1) ?? "",
    failed: [...failures.matchAll(/× \d+: (.*)/g)].map(([, name]) => name ?? ""),
  };
}
