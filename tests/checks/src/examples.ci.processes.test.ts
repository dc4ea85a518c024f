import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect } from "chai";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { startCluster } from "@raftkv/kit/cluster";

const run = promisify(execFile);

function programOf(name: string): string {
  return fileURLToPath(new URL(`../../../examples/dist/${name}.js`, import.meta.url));
}

describe("the examples", () => {
  let cluster: LocalNodes;

  before(async () => {
    cluster = await startCluster();
  });

  const examples: readonly (readonly [string, RegExp])[] = [
    ["hello", /put at revision \d+/],
    ["retry", /order\/17 is paid/],
    ["leader-election", /anna crashes\n(?:.*\n)*.*wakes up too late, and writes nothing\n/],
    ["work-queue", /30 jobs finished, 30 results, 0 jobs left\n$/],
    [
      "ordered-jobs",
      /ann: Error: the shop is closed\n(?:.*\n)*(?:(?:ann|bob|zoë) is done: order pay ship\n){3}the request is added: (100 cents to account-7)\nits repetition is known: \1\n$/,
    ],
    ["config-watcher", /the last one of \d+ is color=green\n$/],
    [
      "discovery",
      /three: anna bert cleo anna bert cleo\n.*stopped:( bert| cleo){6}\n.*crashed:( cleo){6}\n$/,
    ],
    ["transfer", /together they have 300, as they had at first\n$/],
    [
      "outbox",
      /crashes behind mail 4\nthe mail "order 5 is paid" was sent before\n10 orders paid, 10 mails sent, 10 counted\n$/,
    ],
  ];
  for (const [name, said] of examples) {
    it(`${name} runs against a cluster and does what it says${name === "hello" ? "" : " @long"}`, async () => {
      const { stdout } = await run(process.execPath, [programOf(name), cluster.endpoints.join(",")]);
      expect(stdout).to.match(said);
    });
  }

  it("counter.test passes without a cluster that runs @long", async () => {
    // With this variable set, Node's test runner assumes that it is nested and changes its output format.
    const { NODE_TEST_CONTEXT: _, ...env } = process.env;
    const { stdout } = await run(process.execPath, ["--test", programOf("counter.test")], { env });
    expect(stdout)
      .to.match(/pass 3\n/)
      .and.to.match(/fail 0\n/);
  });

  it("link.test passes, and both of its careless forms fail @long", async () => {
    const { NODE_TEST_CONTEXT: _, ...env } = process.env;
    const outputOf = (CARELESS: string): Promise<string> =>
      run(process.execPath, ["--test", programOf("link.test")], { env: { ...env, CARELESS } }).then(
        ({ stdout }) => stdout,
        (error: { stdout: string }) => error.stdout,
      );
    expect(await outputOf("0")).to.match(/pass 2\n/);
    expect(await outputOf("1")).to.match(/fail 2\n/);
  });
});
