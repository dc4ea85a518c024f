import { assert } from "chai";
import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { Random } from "@raftkv/kit";
import { Load } from "../load.js";
import { append } from "./append.js";
import { register } from "./register.js";
import type { Workload } from "./workload.js";

/** Returns a fake client of a cluster that has lost all data and rejects the first request. */
function forgetful(): Client {
  let refusals = 1;
  const answer = async <T>(it: T): Promise<T> => {
    refusals -= 1;
    if (refusals >= 0) throw new RaftKvError("UNAVAILABLE", "not now");
    return it;
  };
  const commit = () => answer({ succeeded: true, results: [{ kind: "get", kv: null }] });
  const txn: object = { if: () => txn, then: () => txn, commit };
  return { get: () => answer(null), txn: () => txn } as unknown as Client;
}

describe("the last look", () => {
  const looked = async (workload: Workload, load: Load): Promise<boolean | null> => {
    await workload.finish?.({ load, random: new Random(1), pauseMs: 0 }, forgetful());
    return workload.judge(load.historyOf(workload.name)).ok;
  };

  it("is asked for until it is answered, and finds what was lost since anybody asked", async () => {
    const load = new Load(() => [], performance.now());
    const write = { op: "write", key: "register/0/0", value: 1 } as const;
    await load.ask("register", load.newProcess(), write, async () => ({}));
    const steps = [["append", "append/0/0", 1]] as const;
    await load.ask("append", load.newProcess(), { op: "txn", key: "append", steps }, async () => ({ steps }));
    assert.isFalse(await looked(register, load));
    assert.isFalse(await looked(append, load));
  });
});
