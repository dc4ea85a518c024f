import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { PATIENCE_MS } from "@raftkv/kit";
import { Op } from "@raftkv/protocol";
import { expect } from "chai";
import { fakeCluster } from "../support/fake-cluster.js";
import { keyOf } from "../support/fake-node.js";
import { cleanUp } from "../support/help.js";

const PROGRAM = fileURLToPath(new URL("../support/program-with-fake-timers.js", import.meta.url));

/**
 * Starts a node that makes the program's client need its timers, and returns its address. The node never answers a
 * keep-alive or a get of "silent", and it breaks the connection at the first put of each value to "cut".
 */
async function awkwardNode(): Promise<string> {
  const { leader, state } = await fakeCluster();
  const serve = state.script();
  const valuesCutAt = new Set<string>();
  leader.script = (request, node, origin) => {
    if (request.op === Op.leaseKeepAlive) return null;
    if (request.op === Op.get && keyOf(request).toString() === "silent") return null;
    if (request.op === Op.put && keyOf(request).toString() === "cut") {
      const value = Buffer.from(request.value).toString();
      if (!valuesCutAt.has(value)) {
        valuesCutAt.add(value);
        node.cut();
        return null;
      }
    }
    return serve(request, node, origin);
  };
  return leader.address;
}

describe("a client in a program that fakes its timers", () => {
  afterEach(cleanUp);

  // Jest, Vitest and sinon all fake by @sinonjs/fake-timers.
  for (const faker of ["@sinonjs/fake-timers", "node:test"]) {
    for (const moment of ["before", "after"]) {
      it(`connects, serves, dials again, times out and closes: ${faker}, ${moment} the import`, async function () {
        const words = [PROGRAM, faker, moment, await awkwardNode(), String(PATIENCE_MS)];
        const { stdout } = await promisify(execFile)(process.execPath, words, { timeout: this.timeout() });
        // The program prints the stages that it has passed.
        expect(stdout.trim()).to.equal("faked before connect, restored, faked after connect, closed");
      });
    }
  }
});
