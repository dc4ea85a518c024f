// Keyv's test suite needs Vitest and a native SQLite, so it is installed on demand and not as a dependency.
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { log } from "@raftkv/kit";

const run = promisify(execFile);
const PACKAGES = ["@keyv/test-suite@2.1.2", "keyv@5.6.0", "keyv6@npm:keyv@6.2.0"];
const CACHE = process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache");
const FOLDER = join(
  CACHE,
  "raftkv",
  `keyv-suite-${PACKAGES.map((name) => name.split("@").at(-1)).join("-")}`,
);
const SUITE_TESTS = 42;

/** The suite is for Keyv 5. Keyv 6 wraps such a store in its own adapter, which the last test covers. */
const testFile = (endpoints: readonly string[]): string => `
import * as test from "vitest";
import keyvTestSuite, { keyvIteratorTests } from "@keyv/test-suite";
import { Keyv } from "keyv";
import { Keyv as Keyv6 } from "keyv6";
import { connect } from ${JSON.stringify(import.meta.resolve("@raftkv/client"))};
import { keyvStore } from ${JSON.stringify(import.meta.resolve("@raftkv/client/adapters"))};

const client = await connect({ endpoints: ${JSON.stringify(endpoints)} });
test.afterAll(() => client.close());
const store = () => keyvStore(client, { prefix: "cache/" });

test.describe("Keyv 5", () => {
  keyvTestSuite(test, Keyv, store);
  keyvIteratorTests(test, Keyv, store);
});

test.it("Keyv 6", async ({ expect }) => {
  const [plain, named] = [new Keyv6({ store: store() }), new Keyv6({ store: store(), namespace: "six" })];
  await plain.set("key", "plain");
  await named.setMany([{ key: "key", value: { n: 1 }, ttl: 90_000 }, { key: "other", value: 2 }]);
  expect((await client.timeToLive("cache/@six/key")).remainingMs).toBeLessThanOrEqual(90_000);
  expect(await plain.getMany(["key", "other"])).toEqual(["plain", undefined]);
  await plain.clear();
  expect([await plain.has("key"), await named.delete("other")]).toEqual([false, true]);
  const entries = [];
  for await (const entry of named.iterator()) entries.push(entry);
  expect(entries).toEqual([["key", { n: 1 }]]);
});
`;

interface TestResult {
  readonly fullName: string;
  readonly status: string;
  readonly failureMessages: readonly string[];
}

/** Runs the suite against a cluster, and returns what went wrong. */
export async function runKeyvSuite(endpoints: readonly string[]): Promise<string[]> {
  await install();
  writeFileSync(join(FOLDER, "keyv.test.mjs"), testFile(endpoints));
  const output = join(FOLDER, "results.json");
  rmSync(output, { force: true });
  const vitest = ["node_modules/vitest/vitest.mjs", "run", "--reporter=json", `--outputFile=${output}`];
  await run(process.execPath, [...vitest, "--testTimeout=30000"], { cwd: FOLDER }).catch((error: unknown) => {
    if (!existsSync(output)) throw error;
  });
  const { testResults } = JSON.parse(readFileSync(output, "utf8")) as {
    testResults: { message: string; assertionResults: TestResult[] }[];
  };
  const results = testResults.flatMap((file) => file.assertionResults);
  const passed = (version: string): number =>
    results.filter(({ fullName, status }) => fullName.startsWith(version) && status === "passed").length;
  log(
    `Keyv 5: ${passed("Keyv 5")} of the suite's ${SUITE_TESTS} tests pass; Keyv 6: ${passed("Keyv 6")} of 1`,
  );
  if (passed("Keyv 5") === SUITE_TESTS && passed("Keyv 6") === 1) return [];
  const failures = results.flatMap((test) => test.failureMessages.map((text) => `${test.fullName}: ${text}`));
  return [`not all of Keyv's tests pass ${testResults[0]?.message ?? ""}`, ...failures];
}

async function install(): Promise<void> {
  if (existsSync(join(FOLDER, "installed"))) return;
  log(`installing Keyv's test suite in ${FOLDER}`);
  rmSync(FOLDER, { recursive: true, force: true });
  mkdirSync(FOLDER, { recursive: true });
  await run("npm", ["install", "--prefix", ".", "--ignore-scripts", "--no-audit", ...PACKAGES], {
    cwd: FOLDER,
  });
  writeFileSync(join(FOLDER, "installed"), "");
}
