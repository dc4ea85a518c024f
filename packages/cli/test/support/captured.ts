import { Readable, Writable } from "node:stream";
import { PATIENTLY } from "@raftkv/kit";
import { runCommandLine } from "../../dist/command-line.js";

export { PATIENTLY };

const ASKS_THE_CLUSTER = new Set([
  "kv",
  "config",
  "lease",
  "stream",
  "member",
  "lock",
  "elect",
  "register",
  "auth",
  "export",
  "import",
]);

/** Adds `PATIENTLY` to a command that asks the cluster, unless the test names a time. */
export function patient(args: readonly string[]): readonly string[] {
  if (!ASKS_THE_CLUSTER.has(args[0] ?? "") || args.some((arg) => arg.startsWith("--timeout"))) return args;
  return args.toSpliced(args.includes("--") ? args.indexOf("--") : args.length, 0, PATIENTLY);
}

/** A command's exit code and output. */
export interface Captured {
  readonly code: number;
  readonly out: Buffer;
  readonly err: string;
}

/** The environment, directory and streams in which a command runs. */
export interface World {
  readonly env?: Readonly<Record<string, string>>;
  readonly cwd?: string;
  readonly input?: Buffer;
  readonly isTTY?: boolean;
  readonly columns?: number;
  /** Runs while the command's first write to its output is blocked. */
  readonly atFirstOutput?: () => Promise<void>;
}

class Sink extends Writable {
  readonly isTTY: boolean;
  readonly #chunks: Buffer[] = [];
  readonly #atFirst: (() => Promise<void>) | null;

  constructor(isTTY: boolean, atFirst: (() => Promise<void>) | null = null) {
    super();
    this.isTTY = isTTY;
    this.#atFirst = atFirst;
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.#chunks.push(Buffer.from(chunk));
    if (this.#atFirst === null || this.#chunks.length > 1) done();
    else void this.#atFirst().finally(done);
  }

  bytes(): Buffer {
    return Buffer.concat(this.#chunks);
  }
}

/** Runs a command line in this process, with nothing of this process's own surroundings. */
export async function raftkv(args: readonly string[], world: World = {}): Promise<Captured> {
  const out = new Sink(world.isTTY ?? false, world.atFirstOutput ?? null);
  Object.assign(out, { columns: world.columns });
  const err = new Sink(world.isTTY ?? false);
  const code = await runCommandLine(args, {
    out,
    err,
    input: Readable.from(world.input === undefined ? [] : [world.input]),
    env: world.env ?? {},
    cwd: world.cwd ?? "/",
    commandName: "raftkv",
  });
  return { code, out: out.bytes(), err: err.bytes().toString() };
}
