import { stoppedClock } from "@raftkv/kit";
import { nextTurn } from "@raftkv/base/timers";
import { expect } from "chai";
import { handOut } from "../../../dist/group/snapshot/save.js";
import { ABOUT, readerOf } from "./sender-parts.js";

// `handOut` passes a snapshot to a client piece by piece: first a header, and then the chunks.

/** Starts handing out the chunks "a" and "b". The bandwidth limit delays each by `waitMs`. */
function setUp({ waitMs }: { waitMs: number }) {
  const pieces: string[] = [];
  const releasedBelow: number[] = [];
  const reader = readerOf([Buffer.from("a"), Buffer.from("b")], {
    release: (below) => releasedBelow.push(below),
  });
  const finished = handOut(
    { about: ABOUT, reader, bandwidth: { take: () => waitMs } },
    async (bytes) => void pieces.push(Buffer.from(bytes).toString()),
  );
  return { finished, releasedBelow, chunksTaken: () => pieces.slice(1).join("") };
}

describe("handOut", () => {
  const { pass } = stoppedClock();

  it("passes on the chunks without a pause while there is bandwidth, and keeps none in memory", async () => {
    const { chunksTaken, finished, releasedBelow } = setUp({ waitMs: 0 });
    await finished;
    expect(chunksTaken()).to.equal("ab");
    expect(releasedBelow).to.deep.equal([1, 2]);
  });

  it("waits before each chunk as long as the bandwidth limit demands", async () => {
    const { chunksTaken } = setUp({ waitMs: 100 });
    const takenAfter = async (ms: number) => {
      pass(ms);
      await nextTurn();
      return chunksTaken();
    };
    expect(await takenAfter(0)).to.equal("");
    expect(await takenAfter(99)).to.equal("");
    expect(await takenAfter(1)).to.equal("a");
    expect(await takenAfter(100)).to.equal("ab");
  });
});
