import { assert } from "chai";
import { Pauses } from "@raftkv/chaos";
import { RaftKvError } from "@raftkv/client";
import { Load } from "../load.js";

function watched(isGradual = false) {
  let nowMs = 0;
  const load = new Load(() => [], 0);
  load.nowMs = () => nowMs;
  const told: string[] = [];
  const pauses = new Pauses(load, (_, outcome) => told.push(outcome));
  const fault = { kind: "", label: "", start: 0, end: null as number | null, hadEffect: true };
  pauses.struck(fault, isGradual);
  const look = (atMs: number, canCommit = true): void => {
    nowMs = atMs;
    pauses.look(canCommit);
  };
  const write = async (startMs: number, endMs: number, act = () => {}): Promise<void> => {
    look(startMs);
    await load.ask("set", 0, { op: "add", key: "k", value: startMs }, async () => {
      act();
      nowMs = endMs;
      return {};
    });
    look(endMs);
  };
  return { fault, look, pauses, told, write };
}

function refuse(): never {
  throw new RaftKvError("UNAVAILABLE", "not now");
}

describe("the pauses of writes", () => {
  it("last until a later write is answered, and count towards the longest only with a majority", async () => {
    const { look, pauses, told, write } = watched();
    await write(0, 5);
    await write(5, 2_305, () => look(2_000, false));
    assert.deepEqual(told, ["writes resumed after 2300 ms"]);
    assert.equal(pauses.longestMs, 305);
    await write(3_000, 4_000, refuse);
    assert.equal(pauses.longestMs, 1_000, "a pause that never ends");
  });

  it("begin with the first attempt, even a failed one, and not while the clients are idle", async () => {
    const { look, pauses, told, write } = watched();
    await write(5_000, 5_010);
    assert.deepEqual(told, ["writes went on"]);
    await write(9_000, 9_001, refuse);
    await write(9_400, 9_500);
    look(20_000);
    assert.equal(pauses.longestMs, 500);
  });

  it("are told for a gradual fault only after its end", async () => {
    const { fault, pauses, told, write } = watched(true);
    await write(1, 5);
    await write(100, 800);
    assert.isEmpty(told);
    fault.end = 900;
    await write(901, 905);
    assert.deepEqual(told, ["writes resumed after 700 ms"]);
    assert.isTrue(pauses.haveWritesResumed);
  });
});
