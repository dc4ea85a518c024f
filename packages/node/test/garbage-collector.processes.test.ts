import { spawnSync } from "node:child_process";
import { expect } from "chai";

const MODULE = new URL("../dist/garbage-collector.js", import.meta.url).href;

/** Runs a process that drops an object, and returns whether the object is gone after three periods. */
function isCollected(utilization: number): boolean {
  const program = `
    const { tuneCollector } = await import(${JSON.stringify(MODULE)});
    const dropped = new WeakRef({});
    let periods = 0;
    performance.eventLoopUtilization = (since) => {
      if (since !== undefined && ++periods > 3) process.exit(dropped.deref() === undefined ? 10 : 11);
      return { utilization: ${utilization} };
    };
    tuneCollector(2 ** 32, 1);`;
  const { status, stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", program]);
  expect(status, String(stderr)).to.be.oneOf([10, 11]);
  expect(String(stderr)).to.not.contain("unrecognized flag");
  return status === 10;
}

describe("tuneCollector", () => {
  it("collects the garbage of a quiet process", () => expect(isCollected(0.02)).to.equal(true));
  it("leaves a busy process to V8", () => expect(isCollected(0.9)).to.equal(false));
});
