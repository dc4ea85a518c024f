import { StoreCorruptError } from "@raftkv/store";
import { expect } from "chai";
import { nodeStatus } from "../../../dist/service/status.js";
import type { StatusSource } from "../../../dist/service/status.js";

describe("nodeStatus (S12)", () => {
  it("reports healing, and no hash, if computing the hash finds the store damaged", async () => {
    const group = { healing: null as { reason: string } | null, time: {}, history: { status: null } };
    const store = {
      async hashState(): Promise<never> {
        await Promise.resolve();
        group.healing = { reason: "its store is damaged" };
        throw new StoreCorruptError("store-1", "a checksum", "other bytes");
      },
    };
    const source = {
      options: {},
      backup: { member: null },
      formation: { record: { members: [] }, members: [], foreign: { all: [] } },
      serving: () => ({ group, store }),
      failure: () => null,
      certificateEnd: () => null,
      space: () => ({}),
    };
    expect(await nodeStatus(source as unknown as StatusSource, true)).to.include({
      hash: null,
      healing: "its store is damaged",
    });
  });
});
