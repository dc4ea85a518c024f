import { log, option, runProgram } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";
import { runKeyvSuite } from "./keyv-suite.js";
import { Service } from "./service.js";

async function check({
  apart,
  races,
  requests,
}: Record<"apart" | "races" | "requests", number>): Promise<boolean> {
  const cluster = await startCluster({ ...AS_DEPLOYED, nodes: 3 });
  const client = await cluster.connect();
  const service = await Service.start(cluster.endpoints, apart * 1_000);
  const wrong = await service.checkLimit("no-fault", requests);
  const { name: leader } = await cluster.leader();
  wrong.push(
    ...(await service.checkLimit("leader-killed", requests, async () => cluster.kill(leader))),
    ...(await service.checkLogouts(client, "touch", races)),
    ...(await service.checkLogouts(client, "save", races)),
    ...(await runKeyvSuite(cluster.endpoints)),
    ...(await service.checkSchedule(10, apart * 1_000)),
  );
  for (const line of wrong) log(`WRONG: ${line}`);
  return wrong.length === 0;
}

process.exitCode = await runProgram({
  name: "check adapters",
  about: `Runs raftkv/adapters under the real libraries, in three Express processes whose clocks differ. Fails unless a
limit of 100 lets exactly 100 requests pass, also over a killed leader, no logout is undone, no scheduled time runs
twice, and Keyv's own test suite passes. The first run installs that suite with npm.`,
  options: {
    requests: option.integer("requests against each limit", 5_000, 100, 1_000_000),
    races: option.integer("races of a logout with a touch, and as many with a save", 1_000, 50, 100_000),
    apart: option.integer("seconds between the clocks of the processes", 20, 0, 240),
  },
  run: check,
});
