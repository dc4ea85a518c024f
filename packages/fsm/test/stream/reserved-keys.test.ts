// The keys of a stream are its name, a zero byte and 16 digits. Ordinary writes must keep away from them (F8).
import { expect } from "chai";
import {
  isOccupied,
  mayBeReserved,
  refuseChunkLikeKey,
  refuseStreamKeys,
} from "../../dist/stream/reserved-keys.js";

describe("refuseStreamKeys", () => {
  it("spends a step on each key of a deletion only if a stream exists", () => {
    const keys = [Buffer.from("a"), Buffer.from("b")];
    for (const [size, steps] of [
      [0, 0],
      [1, 2],
    ] as const) {
      const state = { streams: { size, ownerOf: () => null } };
      expect([...refuseStreamKeys(keys, state as never)]).to.have.length(steps);
    }
  });
});

describe("mayBeReserved", () => {
  /** The key lies between zero bytes, as it may in an entry. */
  function mayBe(key: string, { hasVacatedName = false } = {}): boolean {
    const put = { keySource: Buffer.from(`\0${key}\0`), keyFrom: 1, keyTo: 1 + key.length };
    const state = { streams: { size: 0, vacated: { isEmpty: !hasVacatedName } } };
    return mayBeReserved(put as never, state as never);
  }
  const digits = "0".repeat(16);

  it("suspects only a key of a chunk's shape while there is no stream", () => {
    expect(mayBe(`s\0${digits}`)).to.equal(true);
    for (const key of [`s/${digits}`, `\0${digits}`, digits, "s\0key"]) expect(mayBe(key)).to.equal(false);
  });

  it("suspects any key with a zero byte while the name of a deleted stream is remembered", () => {
    expect(mayBe("s\0key", { hasVacatedName: true })).to.equal(true);
    expect(mayBe("key", { hasVacatedName: true })).to.equal(false);
  });
});

describe("refuseChunkLikeKey", () => {
  it("refuses a new key of a chunk's shape only once the cluster has used streams", () => {
    const key = Buffer.from(`s\0${"0".repeat(16)}`);
    const refusalIf = (streams: { wereUsed: boolean }) =>
      refuseChunkLikeKey(key, { peek: () => null }, { streams } as never);
    expect(refusalIf({ wereUsed: false })).to.equal(null);
    expect(refusalIf({ wereUsed: true })).to.include({ code: "RESERVED_KEY" });
  });
});

describe("isOccupied", () => {
  const name = Buffer.from("s");

  it("does not read the store for the name of a deleted stream", async () => {
    const state = { streams: { vacated: new Set([name]) } };
    expect(await isOccupied(name, {} as never, state as never)).to.equal(false);
  });

  it("does not scan a blank range, and remembers that it is blank", async () => {
    const streams = { vacated: new Set(), foundBlank: new Set() };
    const store = { isBlank: async () => true };
    expect(await isOccupied(name, store as never, { streams } as never)).to.equal(false);
    expect(streams.foundBlank.has(name)).to.equal(true);
  });
});
