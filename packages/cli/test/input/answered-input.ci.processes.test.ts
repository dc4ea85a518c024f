// Runs the command lines in two tables of ../support/command-lines.md against a cluster. Each row is one test, which
// checks the exit code and a part of the output.
import { rmSync } from "node:fs";
import { expect } from "chai";
import { temporaryDirectory } from "@raftkv/kit";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { startCluster } from "@raftkv/kit/cluster";
import { raftkv } from "../support/captured.js";
import type { World } from "../support/captured.js";
import { answeredLines } from "../support/cli-table.js";
import type { AnsweredLine } from "../support/cli-table.js";

async function check({ args, exit, input, prints }: AnsweredLine, world: World): Promise<void> {
  const { code, err, out } = await raftkv(args, { ...world, ...(input === null ? {} : { input }) });
  expect(code, err).to.equal(exit);
  const all = Buffer.concat([out, Buffer.from(err)]);
  expect(all.includes(prints), `${all.toString("latin1")} has ${prints.toString("latin1")}`).to.equal(true);
}

describe("the rows of command-lines.md for", () => {
  let cluster: LocalNodes;
  let cwd = "";
  before(async () => {
    cwd = temporaryDirectory();
    cluster = await startCluster();
  });
  after(async () => {
    await cluster?.close();
    rmSync(cwd, { recursive: true, force: true });
  });

  describe("a follower as the only endpoint:", () => {
    let endpoint: string;
    before(async () => {
      const { name: leader } = await cluster.leader();
      endpoint = cluster.endpoint(cluster.names.find((name) => name !== leader) ?? leader);
    });
    // A write is acknowledged by a majority, which may not include the node that the next row reads from.
    beforeEach(() => cluster.settled());
    for (const line of answeredLines("With a follower as the only endpoint")) {
      it(line.typed, () => check(line, { cwd, env: { RAFTKV_ENDPOINTS: endpoint } }));
    }
  });

  describe("bytes and pipes:", () => {
    for (const line of answeredLines("Bytes and pipes")) {
      it(line.typed, () => check(line, { cwd, env: { RAFTKV_ENDPOINTS: cluster.endpoints.join() } }));
    }
  });
});
