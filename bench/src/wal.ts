// `npm run bench wal`: compares ways to write a batch durably (docs/internals/decisions/0003-log-io.md).
import { constants, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { option } from "@raftkv/kit";
import { DIRECTORY, runCommand } from "./command.js";
import { millis } from "./report/format.js";
import { plainTable } from "./report/plain.js";
import { median } from "./report/summary.js";
import { inTurns, withFolder } from "./running.js";

/** The batch sizes represent a small command, a page and a group commit. */
const BATCH_BYTES = [336, 4 * 1024, 64 * 1024];
/** A turn is short, so that other load on the machine affects all ways equally. */
const BATCHES_A_TURN = 20;
/** The states that a segment can be in before the log writes to it. */
const FILES = {
  "zero-filled": (bytes: number) => Buffer.alloc(bytes),
  recycled: (bytes: number) => Buffer.alloc(bytes, "Z"),
  growing: () => Buffer.alloc(0),
};

/** Returns a row for each kind of file and each way to sync. */
async function measure(folder: string, batchBytes: number, rounds: number): Promise<string[][]> {
  const batch = Buffer.alloc(batchBytes, "r");
  const ways = [];
  for (const [kind, contents] of Object.entries(FILES)) {
    for (const sync of ["fdatasync", "O_DSYNC"]) {
      const path = join(folder, `${kind}-${sync}`);
      writeFileSync(path, contents(rounds * BATCHES_A_TURN * batchBytes), { flush: true });
      const file = await open(path, constants.O_RDWR | (sync === "O_DSYNC" ? constants.O_DSYNC : 0));
      ways.push({ kind, sync, file, micros: [] as number[] });
    }
  }
  for (let round = 0; round < rounds; round += 1) {
    for (const { file, micros, sync } of inTurns(ways, round)) {
      for (let count = 0; count < BATCHES_A_TURN; count += 1) {
        const beganMs = performance.now();
        await file.write(batch, 0, batchBytes, micros.length * batchBytes);
        if (sync === "fdatasync") await file.datasync();
        micros.push(1000 * (performance.now() - beganMs));
      }
    }
  }
  for (const { file } of ways) await file.close();
  return ways.map(({ kind, micros, sync }) => [kind, sync, millis(median(micros))]);
}

await runCommand({
  name: "bench wal",
  about: `Times a synced batch in zero-filled, recycled and growing files, with fdatasync and with O_DSYNC.
\`npm run bench design -- --parts log\` measures the log writer itself.`,
  options: {
    rounds: option.integer(`rounds, each with ${BATCHES_A_TURN} batches in each way`, 100, 1, 1_000),
    directory: DIRECTORY,
  },
  async run({ directory, rounds }, signal) {
    for (const bytes of BATCH_BYTES) {
      signal.throwIfAborted();
      const rows = await withFolder(directory, (folder) => measure(folder, bytes, rounds));
      const head = ["file", "sync", "p50 ms"];
      process.stdout.write(plainTable({ title: `Batches of ${bytes} bytes`, head, rows }));
    }
    return 0;
  },
});
