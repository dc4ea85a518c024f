import type { Command } from "@raftkv/fsm";
import { stopClock, until } from "@raftkv/kit";
import type { RangeQuery } from "@raftkv/store";
import { expect } from "chai";
import { singleKey } from "@raftkv/base";
import { DeleteGate } from "../../../dist/service/writes/delete-gate.js";
import { WAITING_BYTES_MAX } from "../../../dist/service/writes/calendar-gate.js";
import { logProposal } from "../../support/proposals.js";
import { deleteOf, nested, putOf } from "../../support/request-values.js";
import { soleLeader } from "../../support/sole-leader.js";
import type { SoleLeader } from "../../support/sole-leader.js";

// Deleting keys writes history. On a nearly full disk, `DeleteGate` therefore scans a range first, and refuses the
// delete if that history would exceed `freeBytes`. An outcome is the kind of an admitted command, or the code of a
// refusal.

const KEYS = ["a", "b", "c", "d"].map((key) => Buffer.from(key));

/** Each of the four keys costs two records of 17 bytes. */
const ALL_BYTES = 136;
const deleteFrom = (start: string) => deleteOf({ start: Buffer.from(start), end: null });
const DELETE_ALL = deleteFrom("a");
const DELETE_ONE = { ...DELETE_ALL, range: singleKey(Buffer.from("a")) };

let leader: SoleLeader;

/** Builds a gate over a store that returns two keys a page, and calls `onPage` for each page. */
function gateWith(freeBytes: number, onPage = (): void => undefined) {
  const disk = { freeBytes };
  const outcomes: string[] = [];
  const store = {
    keys: KEYS.length,
    range(query: RangeQuery) {
      onPage();
      return leader.store.range({ ...query, limit: 2 });
    },
  };
  const gate = new DeleteGate(
    () => store,
    () => disk.freeBytes,
    ({ command }) => outcomes.push(command.kind),
  );
  const send = (command: Command, bytes = 1) =>
    gate.pass(logProposal({ command, bytes, refused: ({ code }) => outcomes.push(code) }));

  async function outcomeOf(command: Command) {
    send(command);
    await until("it is decided", () => outcomes.length > 0);
    return outcomes.pop();
  }
  return { disk, outcomeOf, outcomes, send };
}

describe("DeleteGate (W12)", () => {
  soleLeader((opened) => (leader = opened).write(...KEYS.map((key) => putOf(key))));

  it("admits at once whatever needs no scan", () => {
    for (const [freeBytes, command] of [
      // 8 KiB of room for each stored key counts as ample.
      [4 * 8_192, DELETE_ALL],
      [0, DELETE_ONE],
      [0, { ...DELETE_ALL, isLarge: true }],
      [0, nested([DELETE_ONE])],
      [0, putOf("k")],
    ] satisfies [number, Command][]) {
      const { outcomes, send } = gateWith(freeBytes);
      send(command);
      expect(outcomes).to.deep.equal([command.kind]);
    }
  });

  it("admits a range delete only if its history fits, also in a transaction", async () => {
    for (const command of [DELETE_ALL, nested([], [DELETE_ALL])]) {
      expect(await gateWith(ALL_BYTES).outcomeOf(command)).to.equal(command.kind);
      expect(await gateWith(ALL_BYTES - 1).outcomeOf(command)).to.equal("NO_SPACE");
    }
  });

  it("lets only renewals overtake a scan, and bounds the queue", async () => {
    const { outcomes, send } = gateWith(1_000);
    send(DELETE_ALL, WAITING_BYTES_MAX);
    send({ kind: "clock" });
    send({ kind: "clock" });
    send({ kind: "sessionKeepAlive" });
    await until("the queue is empty", () => outcomes.includes("clock"));
    send(putOf("k"));
    expect(outcomes).to.deep.equal(["OVERLOADED", "sessionKeepAlive", "delete", "clock", "put"]);
  });

  it("counts earlier deletions against the space, halved after two seconds", async () => {
    const { pass } = stopClock();
    const { outcomeOf } = gateWith(1.5 * ALL_BYTES);
    await outcomeOf(DELETE_ALL);
    pass(1_999);
    expect(await outcomeOf(DELETE_ALL)).to.equal("NO_SPACE");
    pass(1);
    expect(await outcomeOf(DELETE_ALL)).to.equal("delete");
  });

  it("repeats the refusal of a range for ten times as long as its scan took", async () => {
    const { pass } = stopClock();
    const { disk, outcomeOf } = gateWith(0, () => pass(10));
    await outcomeOf(DELETE_ALL);
    disk.freeBytes = 1_000;
    expect(await outcomeOf(deleteFrom("d"))).to.equal("delete");
    pass(79); // The two scans took 20 ms.
    expect(await outcomeOf(DELETE_ALL)).to.equal("NO_SPACE");
    pass(1);
    expect(await outcomeOf(DELETE_ALL)).to.equal("delete");
  });

  it("admits a delete if the store cannot be read", async () => {
    const { outcomeOf } = gateWith(0, () => {
      throw new Error("closed");
    });
    expect(await outcomeOf(DELETE_ALL)).to.equal("delete");
  });
});
