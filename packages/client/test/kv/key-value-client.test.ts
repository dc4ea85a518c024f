import { failure } from "@raftkv/kit";
import { Op, RaftKvError } from "@raftkv/protocol";
import { expect } from "chai";
import { KeyValueClient } from "../../dist/kv/key-value-client.js";

// `KeyValueClient` is the part of the client that turns reads and writes of keys into requests.

/** Returns a client whose requests all get this answer. `sentOps` lists their kinds. */
function clientAnswered(answer: object) {
  const sentOps: number[] = [];
  async function submit({ op }: { op: number }) {
    sentOps.push(op);
    if (answer instanceof Error) throw answer;
    return answer;
  }
  return { client: new KeyValueClient({ submit } as never, { timeoutMs: 1_000 } as never, ""), sentOps };
}

describe("KeyValueClient", () => {
  it("increments with onlyIfExists in a transaction, and gives null for a missing key", async () => {
    const existing = clientAnswered({ revision: 7, results: [{ kind: "increment", value: 3 }] });
    const result = await existing.client.increment("k", { onlyIfExists: true });
    expect(result).to.deep.equal({ value: 3, revision: 7 });
    expect(existing.sentOps).to.deep.equal([Op.txn]);

    const missing = clientAnswered({ revision: 7, results: [] });
    expect(await missing.client.increment("k", { onlyIfExists: true })).to.equal(null);
  });

  it("increments unconditionally if onlyIfExists is left out or false", async () => {
    for (const options of [{ by: 2 }, { by: 2, onlyIfExists: false }]) {
      const { client } = clientAnswered({ value: 2, revision: 7 });
      expect(await client.increment("k", options as never)).to.deep.equal({ value: 2, revision: 7 });
    }
  });

  it("resolves a touch with false only if the cluster says that the key is missing", async () => {
    const touch = (answer: object) => clientAnswered(answer).client.touch("k", { ttlSeconds: 1 });
    expect(await touch({ revision: 7 })).to.equal(true);
    expect(await touch(new RaftKvError("KEY_NOT_FOUND", ""))).to.equal(false);
    const foreign = Object.assign(new Error("the reason of an abort"), { code: "KEY_NOT_FOUND" });
    for (const error of [new RaftKvError("UNAVAILABLE", ""), foreign])
      expect(await failure(touch(error))).to.equal(error);
  });
});
