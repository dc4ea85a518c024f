// The loader process for raftkv: `main.js LIBRARY HOST:PORT,… [USER PASSWORD-FILE]`. LIBRARY is `raftkv`, or the URL of
// another build's client. The process exchanges the messages of protocol.ts on standard input and output.
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import type { Client, connect } from "@raftkv/client";
import type { Control, Job, Report } from "./protocol.js";
import { Run } from "./run.js";

const [kind = "raftkv", endpoints = "", user, passwordFile = ""] = process.argv.slice(2);
const targets: Client[] = [];
/** The run is wrapped in an object, because TypeScript would narrow a plain variable to null in the loop below. */
const present: { run: Run | null } = { run: null };

function report(line: Report): void {
  process.stdout.write(`${JSON.stringify(line)}\n`);
}

async function connectTarget(timeoutMs: number): Promise<Client> {
  const login = user === undefined ? {} : { user, password: readFileSync(passwordFile) };
  const library = (await import(kind === "raftkv" ? "@raftkv/client" : kind)) as { connect: typeof connect };
  return library.connect({ endpoints: endpoints.split(","), timeoutMs, ...login });
}

/** Connections are reused by later jobs, so that connecting is not measured. */
async function start(job: Job): Promise<void> {
  while (targets.length < job.connections) {
    targets.push(await connectTarget(job.timeoutMs));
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
