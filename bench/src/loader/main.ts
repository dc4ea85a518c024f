// The loader process for raftkv and the echo server: `main.js KIND HOST:PORT,… [USER PASSWORD-FILE]`. It
// exchanges the messages of protocol.ts on standard input and output.
import { createInterface } from "node:readline";
import type { Control, Job, Report } from "./protocol.js";
import { Run } from "./run.js";
import { connectTarget } from "./target.js";
import type { Target } from "./target.js";

const [kind = "raftkv", endpoints = "", ...login] = process.argv.slice(2);
const targets: Target[] = [];
/** The run is wrapped in an object, because TypeScript would narrow a plain variable to null in the loop below. */
const present: { run: Run | null } = { run: null };

function report(line: Report): void {
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

/** Connections are reused by later jobs, so that connecting is not measured. */
async function start(job: Job): Promise<void> {
  while (targets.length < job.connections) {
    targets.push(await connectTarget(kind, endpoints.split(","), job.timeoutMs, login));
  }
  const run = new Run(job, targets.slice(0, job.connections), report);
  present.run = run;
  report({ kind: "result", ...(await run.execute()) });
}

report({ kind: "ready" });
for await (const line of createInterface({ input: process.stdin })) {
  const message = JSON.parse(line) as Job | Control;
  if ("mark" in message) present.run?.mark(message.mark);
  else if ("stop" in message) present.run?.stop();
  else {
    start(message).catch((error: unknown) => {
      process.stderr.write(`error: ${(error as Error).stack ?? String(error)}\n`);
      process.exit(1);
    });
  }
}
await Promise.all(targets.map((target) => target.close()));
