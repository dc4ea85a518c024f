import { expect } from "chai";
import { parseNodeOptions } from "@raftkv/node";
import type { NodeOptions, RawNodeOptions } from "@raftkv/node";
import { withDefaults } from "../../../dist/settings/given-options.js";
import { isMemoryTight, storeBufferSizes } from "../../../dist/settings/limits/memory-limit.js";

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

describe("the sizes of the caches under a memory limit", () => {
  const real = Object.getOwnPropertyDescriptor(process, "constrainedMemory") as PropertyDescriptor;
  const limitTo = (bytes: number): void => void (process.constrainedMemory = () => bytes);
  afterEach(() => Object.defineProperty(process, "constrainedMemory", real));

  it("are a share of the limit by default (S15)", () => {
    limitTo(256 * MIB);
    const sizes = { storeHeaderBytes: 16 * MIB, storeCacheBytes: 16 * MIB, walMemtableBytes: 4 * MIB };
    expect(parsed()).to.include(sizes);
    const { storeHeaderBytes: _, ...others } = parsed();
    expect(withDefaults(others)).to.include(sizes);
    expect(storeBufferSizes()).to.deep.equal({
      memtableBytesMax: 16 * MIB,
      blockCacheBytes: 4 * MIB,
      mappedBytesMax: 64 * MIB,
    });
    expect(isMemoryTight(0)).to.equal(true);
  });

  it("follow the lower of --memory-bytes and the container's limit (S15)", () => {
    const sizes = { storeHeaderBytes: 64 * MIB, storeCacheBytes: 32 * MIB };
    limitTo(0);
    expect(parsed({ memoryBytes: "512MiB" })).to.include(sizes);
    expect(parsed({ memoryBytes: "2GiB" })).to.include({ ...USUAL, storeHeaderBytes: 256 * MIB });
    expect(parsed({ memoryBytes: "auto" })).to.include(USUAL);
    const { storeHeaderBytes: _, storeCacheBytes: __, ...others } = parsed();
    expect(withDefaults({ ...others, memoryBytes: 512 * MIB })).to.include(sizes);
    expect(storeBufferSizes(512 * MIB)).to.include({ memtableBytesMax: 32 * MIB });
    limitTo(512 * MIB);
    expect(parsed({ memoryBytes: "2GiB" })).to.include(sizes);
  });

  it("keep their usual defaults in a container with 2 GiB", () => {
    limitTo(2_048 * MIB);
    expect(parsed()).to.include(USUAL);
  });

  it("are not reduced if they are set explicitly", () => {
    limitTo(256 * MIB);
    expect(withDefaults(parsed({ storeCacheBytes: "40MiB", storeHeaderBytes: "1GiB" }))).to.include({
      ...USUAL,
      walMemtableBytes: 4 * MIB,
    });
  });

  // The first three are what Node.js reports without a cgroup, and in a cgroup (v1, v2) that has no limit.
  for (const bytes of [0, 2 ** 63 - 4_096, 2 ** 64, 4_096 * MIB]) {
    it(`keep their usual defaults if the limit is ${bytes} bytes`, () => {
      limitTo(bytes);
      expect(parsed()).to.include(USUAL);
      expect(storeBufferSizes()).to.deep.equal({});
      expect(isMemoryTight(0)).to.equal(false);
    });
  }
});
