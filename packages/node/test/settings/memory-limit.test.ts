import { expect } from "chai";
import { parseNodeOptions } from "@raftkv/node";
import type { NodeOptions, RawNodeOptions } from "@raftkv/node";
import { withDefaults } from "../../dist/settings/given-options.js";
import { isMemoryTight, storeBufferSizes } from "../../dist/settings/memory-limit.js";

const MIB = 2 ** 20;
const USUAL = { storeHeaderBytes: 1024 * MIB, storeCacheBytes: 40 * MIB, walMemtableBytes: 8 * MIB };

const parsed = (given: RawNodeOptions = {}): NodeOptions =>
  parseNodeOptions(
    {
      name: "n1",
      dataDir: "/nowhere/n1",
      listenClient: "127.0.0.1:7401",
      listenPeer: "127.0.0.1:7501",
      ...given,
    },
    {},
  );

describe("Under a memory limit", () => {
  const real = Object.getOwnPropertyDescriptor(process, "constrainedMemory") as PropertyDescriptor;
  const limitTo = (bytes: number): void => void (process.constrainedMemory = () => bytes);
  afterEach(() => Object.defineProperty(process, "constrainedMemory", real));

  it("S15: the caches take a share of the limit by default", () => {
    limitTo(256 * MIB);
    const sizes = { storeHeaderBytes: 16 * MIB, storeCacheBytes: 16 * MIB, walMemtableBytes: 4 * MIB };
    expect(parsed()).to.include(sizes);
    const { storeHeaderBytes: _, ...others } = parsed();
    expect(withDefaults(others as NodeOptions)).to.include(sizes);
    expect(storeBufferSizes()).to.deep.equal({ memtableBytesMax: 16 * MIB, blockCacheBytes: 4 * MIB });
    expect(isMemoryTight()).to.equal(true);
  });

  it("a size that is given counts as it is", () => {
    limitTo(256 * MIB);
    expect(withDefaults(parsed({ storeCacheBytes: "40MiB", storeHeaderBytes: "1GiB" }))).to.include({
      ...USUAL,
      walMemtableBytes: 4 * MIB,
    });
  });

  // The first three are what Node.js reports without a cgroup, and in a cgroup (v1, v2) that has no limit.
  for (const bytes of [0, 2 ** 63 - 4_096, 2 ** 64, 2_048 * MIB]) {
    it(`of ${bytes} bytes the usual defaults stay`, () => {
      limitTo(bytes);
      expect(parsed()).to.include(USUAL);
      expect(storeBufferSizes()).to.deep.equal({});
      expect(isMemoryTight()).to.equal(false);
    });
  }
});
