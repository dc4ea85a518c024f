import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { expect } from "chai";
import { startCluster } from "../cluster/index.js";
import { failure } from "../failure.js";
import { PutLoad } from "./put-load.js";

describe("PutLoad", () => {
  let client: Client;
  let endpoint: string;
  before(async () => {
    const cluster = await startCluster({ nodes: 1 });
    [client, endpoint] = [await cluster.connect(), cluster.endpoint("n1")];
  });

  it("finds no fault in a ring of keys until one is lost, and then its watch differs too", async () => {
    const load = new PutLoad([client], { prefix: "a/", keys: 3 }).watch().start();
    await load.reach(5);
    await load.stop();
    expect(await load.faults()).to.deep.equal([]);
    await load.blast(1, 1);
    await client.delete("a/000000001");
    expect(await load.faultsOn(endpoint)).to.deep.equal(["a/000000001 is lost"]);
    await load.blast(1, 1);
    expect((await load.faults())[0]).to.match(/^the watch saw a\/000000001=deleted/);
  });

  it("finds a wrong value, a put applied twice and a refused put that was applied, but allows an uncertain one", async () => {
    const put = async (_: Client, key: string, value: string) => {
      if (value === "1") await client.put(key, value);
      const answer = await client.put(key, value === "0" ? "other" : value);
      if (value === "2") throw new RaftKvError("NO_SPACE", "refused");
      if (value === "3") throw new RaftKvError("OUTCOME_UNKNOWN", "uncertain");
      return answer;
    };
    const load = new PutLoad([client], { prefix: "b/", mayFail: true, put });
    await load.blast(5, 1);
    const faults = (await load.faults()).map((fault) => fault.split(":")[0]);
    expect(faults).to.deep.equal([0, 1, 2].map((number) => `b/00000000${number} is wrong`));
    expect(Object.fromEntries(load.errors)).to.deep.equal({ NO_SPACE: 1, OUTCOME_UNKNOWN: 1 });
  });

  it("fails with the first error of a put, unless puts may fail", async () => {
    const refusal = new RaftKvError("NO_SPACE", "refused");
    const load = new PutLoad([client], { prefix: "c/", put: () => Promise.reject(refusal) }).start();
    expect((await failure(load.stop())).cause).to.equal(refusal);
  });
});
