import { spawn } from "node:child_process";
import { mkdirSync } from "node:fs";
import { constants } from "node:os";
import { resolve } from "node:path";
import { ProgramError, Random, UsageError, log, option, runProgram, skipped } from "@raftkv/kit";
import { compileShim } from "./compile.js";
import { PowerLossDisk, PowerLossError } from "./disk.js";

function follow(dir: string, command: string, args: readonly string[]): Promise<number> {
  mkdirSync(resolve(dir), { recursive: true });
  const shim = `${resolve(dir)}.power-loss.so`;
  const missing = compileShim(shim);
  if (missing !== null) return Promise.resolve(skipped(missing));
  const disk = new PowerLossDisk(dir, shim);
  const child = spawn(command, args, { stdio: "inherit", env: { ...process.env, ...disk.env() } });
  return new Promise((done, reject) => {
    child.once("error", reject);
    child.once("close", (code, signal) =>
      done(signal === null ? (code ?? 1) : 128 + constants.signals[signal]),
    );
  });
}

function cut(dir: string, seed: number | null): number {
  const disk = new PowerLossDisk(dir, `${resolve(dir)}.power-loss.so`);
  const { files, names } = disk.cut(seed === null ? null : new Random(seed));
  log(`${files} files had unsynced bytes, ${names} changes of names were undone`);
  return 0;
}

process.exitCode = await runProgram({
  name: "power-loss disk",
  about: `Runs any dynamically linked program on a disk that can lose power.

  run  runs COMMAND and records its changes below DIR in DIR.power-loss. Files that exist before the first run
       count as synced. Stop the command with SIGKILL, so that it cannot clean up. The exit code is the
       command's, or 99 if it made a change that cannot be recorded.
  cut  discards the changes that were not synced. No command may be running.`,
  operands: "run DIR -- COMMAND… | cut DIR",
  options: { seed: option.integer("for cut: discard only a random part, chosen by this seed", null, 0) },
  async run({ seed }, [task, dir, command, ...args]) {
    try {
      if (task === "cut" && dir !== undefined && command === undefined) return cut(dir, seed);
      if (task === "run" && dir !== undefined && command !== undefined && seed === null)
        return await follow(dir, command, args);
    } catch (error) {
      const isExpected =
        error instanceof PowerLossError || (error as NodeJS.ErrnoException).code === "ENOENT";
      throw isExpected ? new ProgramError((error as Error).message, 1) : error;
    }
    throw new UsageError('expected "run DIR -- COMMAND" or "cut DIR"');
  },
});
