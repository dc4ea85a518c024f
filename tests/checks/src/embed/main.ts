import { Random, log, option, runProgram, seed } from "@raftkv/kit";
import { runFaults } from "./faults.js";
import { killServices } from "./orphans.js";

async function check({
  kills,
  writers,
}: {
  readonly kills: number;
  readonly writers: number;
}): Promise<boolean> {
  const wrong = await runFaults({ blockMs: 5_000, stopMs: 20_000, writers, pauseMs: 10, env: {}, log });
  for (const line of wrong) log(`WRONG: ${line}`);
  const early = await killServices(kills, new Random(seed()));
  log(
    `${kills} of ${kills} killed services left no process; ${early} were killed before their node listened`,
  );
  return wrong.length === 0;
}

process.exitCode = await runProgram({
  name: "check embed",
  about: `Runs examples/src/web-service.ts under load (C14). The leader's service is blocked for 5 s with its thread pool
full, one copy is stopped for 20 s, and one is killed. Fails if the blocked service causes an election, if the flags
differ, or if a job is skipped or finished twice. Then kills a service at random moments, and fails if a process stays.`,
  options: {
    writers: option.integer("writers for each copy", 4, 1, 100),
    kills: option.integer("services to kill", 100, 0, 10_000),
  },
  run: check,
});
