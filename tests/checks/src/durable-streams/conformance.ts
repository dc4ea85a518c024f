import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { atExit, log } from "@raftkv/kit";
import { startDealer } from "./balancers.js";
import { FOLDER } from "./libraries.js";
import { startHandlers } from "./servers.js";

const EXPECTED_TESTS = 250;
/** Forks are not served. The tests of subscriptions are excluded both here and by the suite's own option. */
const SELECTED = "^(?!.*(?:Fork - |Reserved subscription APIs))";

interface Report {
  readonly testResults: readonly {
    readonly assertionResults: readonly { fullName: string; status: string; failureMessages: string[] }[];
  }[];
}

async function runSuite(baseUrl: string): Promise<Report> {
  const [test, report] = [`${process.pid}.test.mjs`, join(FOLDER, `${process.pid}.json`)];
  writeFileSync(
    join(FOLDER, test),
    `import { runConformanceTests } from "@durable-streams/server-conformance-tests";
runConformanceTests(${JSON.stringify({ baseUrl, subscriptions: false })});`,
  );
  // Some tests wait for a long poll to time out, which takes longer than vitest allows by default.
  const options = [
    "--testNamePattern",
    SELECTED,
    "--testTimeout=60000",
    "--reporter=json",
    `--outputFile=${report}`,
  ];
  const args = ["node_modules/vitest/vitest.mjs", "run", test, ...options];
  const child = spawn(process.execPath, args, { cwd: FOLDER, stdio: ["ignore", "ignore", "inherit"] });
  await once(child, "exit").finally(atExit(() => child.kill()));
  try {
    return JSON.parse(readFileSync(report, "utf8")) as Report;
  } finally {
    for (const file of [join(FOLDER, test), report]) rmSync(file, { force: true });
  }
}

export async function conform(
  { endpoints }: { readonly endpoints: string[] },
  count: number,
): Promise<boolean> {
  const handlers = await startHandlers(endpoints, `conformance-${count}/`, count);
  const dealer = count === 1 ? null : await startDealer(handlers);
  try {
    const report = await runSuite(dealer?.url ?? handlers[0]?.url ?? "");
    const tests = report.testResults.flatMap(({ assertionResults }) => assertionResults);
    const failed = tests.filter(({ status }) => status === "failed");
    const passed = tests.filter(({ status }) => status === "passed").length;
    for (const { failureMessages, fullName } of failed)
      log(`FAILED: ${fullName}\n${failureMessages[0]?.slice(0, 600)}`);
    log(
      `conformance, ${count === 1 ? "one handler" : `${count} handlers in turn`}: ${passed} of ${EXPECTED_TESTS} passed`,
    );
    return passed === EXPECTED_TESTS && failed.length === 0;
  } finally {
    dealer?.close();
    await Promise.all(handlers.map((handler) => handler.kill()));
  }
}
