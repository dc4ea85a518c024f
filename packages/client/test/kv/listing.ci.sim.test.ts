import { put } from "@raftkv/client";
import { expect } from "chai";
import { alone } from "../support/simulated.js";

const TRIP_MS = 100;

/** Stores folders with these numbers of keys and lists them. `check` gets the round trips and bytes that this took. */
const listing = (sizes: readonly number[], check: (trips: number, bytes: number) => void) =>
  alone(async (client, cluster) => {
    const { driver, world } = cluster;
    const folders = sizes.map((_, at) => `all/${1_000 + at}/`);
    for (const [at, folder] of folders.entries()) {
      const puts = Array.from({ length: sizes[at]! }, (_, key) => put(`${folder}${key}`, ""));
      await client
        .txn()
        .then(...puts)
        .commit();
    }
    world.network.impair({ from: driver.machine, to: cluster.machine("n1"), lane: null, delayMs: TRIP_MS });
    const socket = [...world.network.sockets].find(({ destroyed, owner }) => !destroyed && owner === driver)!;
    const [startMs, startBytes] = [world.nowMs, socket.bytesRead];
    expect((await client.list("all/")).entries.map(({ key }) => key)).to.deep.equal(folders);
    check((world.nowMs - startMs) / TRIP_MS, socket.bytesRead - startBytes);
  });

const folders = (count: number, keys: number): number[] => Array.from({ length: count }, () => keys);

describe("list", () => {
  it("reads many small folders in a round trip, also behind large ones", () =>
    listing([...folders(5, 200), ...folders(120, 20)], (trips) => expect(trips).to.be.below(35)));

  it("skips most keys of large folders, also behind small ones", () =>
    listing([...folders(20, 20), ...folders(20, 400)], (_, bytes) => expect(bytes).to.be.below(80_000)));
});
