import { assert } from "chai";
import { appendFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { temporaryDirectory } from "@raftkv/kit";
import { damagedStores, twoLeaders } from "./logs.js";

describe("the nodes' logs", () => {
  it("tell of two leaders in one term, and of a damaged store", () => {
    const dir = temporaryDirectory();
    const say = (name: string, msg: string): void =>
      appendFileSync(join(dir, `${name}.log`), `${JSON.stringify({ level: 30, msg })}\n`);
    try {
      say("n1", "leader in term 4, the leader is n1");
      say("n2", "follower in term 4, the leader is n1");
      say("n2", "leader in term 5, the leader is n2");
      assert.deepEqual(twoLeaders(dir), []);
      say("n2", "leader in term 4, the leader is n2");
      assert.deepEqual(twoLeaders(dir), ["n1.log and n2.log both led in term 4"]);
      assert.deepEqual(damagedStores(dir), []);
      say("n3", "this node has stopped serving: a checksum differs");
      assert.deepEqual(damagedStores(dir), ["n3.log reports a damaged store: a checksum differs"]);
    } finally {
      rmSync(dir, { recursive: true });
    }
  });
});
