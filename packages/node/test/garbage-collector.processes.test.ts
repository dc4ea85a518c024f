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

/** Runs a process in a pretended cgroup of 256 MiB, and returns whether it collects as its buffers grow. */
function collectsBuffers(heldMib: number, growthMib: number): boolean {
  const program = `
    import fs from "node:fs";
    import { syncBuiltinESMExports } from "node:module";
    import v8 from "node:v8";
    import vm from "node:vm";
    const { tuneCollector } = await import(${JSON.stringify(MODULE)});
    let looks = 0;
    process.constrainedMemory = () => 256 * 2 ** 20;
    fs.readFileSync = () => (++looks > 2 ? process.exit(11) : "RssAnon:\\t ${heldMib * 1024} kB");
    v8.getHeapStatistics = () => ({ external_memory: (looks - 1) * ${growthMib} * 2 ** 20, used_heap_size: 1 });
    vm.runInNewContext = () => () => process.exit(10);
    syncBuiltinESMExports();
    tuneCollector(0).stop();
    if (looks > 0) setInterval(() => {}, 1_000);`;
  const { status, stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", program]);
  expect(status, String(stderr)).to.be.oneOf([10, 11]);
  return status === 10;
}

describe("tuneCollector", () => {
  it("collects after 16 MiB of buffers, but only within 64 MiB of a small cgroup's limit", () => {
    expect([collectsBuffers(193, 16), collectsBuffers(193, 15), collectsBuffers(192, 60)]).to.deep.equal([
      true,
      false,
      false,
    ]);
  });
  it("collects the garbage of a quiet process", () => expect(isCollected(0.02)).to.equal(true));
  it("leaves a busy process to V8", () => expect(isCollected(0.9)).to.equal(false));
});
