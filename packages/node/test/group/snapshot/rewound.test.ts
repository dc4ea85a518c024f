import { expect } from "chai";
import { until } from "@raftkv/kit";
import type { SnapshotMessage } from "@raftkv/protocol";
import { Transfer } from "../../../dist/group/snapshot/transfer.js";

const IDLE_MS = 10_000;
const VALUE = Buffer.alloc(4_000, "v");

describe("Transfer (S10)", () => {
  it("skips no chunk when it is rewound during a read", async () => {
    const sent: number[] = [];
    let isRewound = false;
    const chunk = (number: number): Promise<Buffer | null> => {
      if (number === 2 && !isRewound) {
        isRewound = true;
        transfer.resume(0, IDLE_MS);
      }
      return Promise.resolve(number < 4 ? VALUE : null);
    };
    const transfer: Transfer = new Transfer({
      reader: { chunk },
      bandwidth: { take: () => 0 },
      isQuiet: () => false,
      askedMs: 0,
      send: (body: SnapshotMessage) => body.kind === "chunk" && sent.push(body.number),
      onSent: () => undefined,
    } as never);
    transfer.begin();
    await until("the last chunk is sent", () => sent.includes(3));
    expect(sent).to.deep.equal([0, 1, 0, 1, 2, 3]);
  });
});
