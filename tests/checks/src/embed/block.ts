// The check loads this module into each copy of the example. SIGUSR2 makes the copy fill its thread pool and then block
// its event loop, both for BLOCK_MS.
import { execFileSync } from "node:child_process";
import { closeSync, open, openSync, rmSync, writeSync } from "node:fs";

const THREADS = Number(process.env["UV_THREADPOOL_SIZE"] ?? 4);

process.on("SIGUSR2", () => {
  const fifo = `${process.env["DATA_DIR"]}.fifo`;
  execFileSync("mkfifo", [fifo]);
  // Opening a FIFO for reading holds a thread of the pool until a writer opens it.
  let waiting = THREADS;
  let writer = -1;
  for (let thread = 0; thread < THREADS; thread += 1)
    open(fifo, "r", (_error, fd) => {
      closeSync(fd);
      if ((waiting -= 1) > 0) return;
      closeSync(writer);
      rmSync(fifo);
    });
  writeSync(1, "blocked\n");
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, Number(process.env["BLOCK_MS"]));
  writer = openSync(fifo, "r+");
  writeSync(1, "unblocked\n");
});
