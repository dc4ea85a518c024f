import { compare, get, put, txn } from "@raftkv/client";
import type { Client, Txn } from "@raftkv/client";
import { expect } from "chai";
import { fakeCluster } from "./support/fake-cluster.js";
import type { FakeCluster } from "./support/fake-cluster.js";
import { failure, withFakeNodes } from "./support/help.js";

const IS_FREE = compare("seat").version.equals(0);
const STEPS: Record<string, (base: Txn) => Txn> = {
  if: (base) => base.if(IS_FREE),
  // oxlint-disable-next-line unicorn/no-thenable -- the steps have the names of the builder's methods
  then: (base) => base.then(put("seat", "bob")),
  else: (base) => base.else(get("seat")),
};

describe("the builder of a transaction", () => {
  let cluster: FakeCluster;
  let client: Client;
  beforeEach(async () => {
    cluster = await fakeCluster();
    client = await cluster.connect();
  });
  withFakeNodes();

  for (const [name, drop] of Object.entries(STEPS))
    it(`cannot be extended, committed or nested after a dropped ${name}(), and sends nothing`, async () => {
      const base = client.txn().then(put("sold", "1"));
      const nestedBefore = client.txn().then(txn().else(base));
      void drop(base);
      for (const step of Object.values(STEPS)) expect(() => step(base)).to.throw(/txn = txn\.if.*a function/);
      for (const used of [base, nestedBefore, client.txn().then(base)])
        await failure(used.commit(), "INVALID_ARGUMENT");
      expect(cluster.leader.requests).to.deep.equal([]);
    });

  it("is not used up by an empty step, a refused step or a commit", async () => {
    let all = client.txn();
    for (const key of ["a", "b"]) all = all.then(put(key, "1"));
    void [all.if(), all.then(), all.else()];
    expect(() => all.then(null as never)).to.throw("an operation must be created");
    await all.commit();
    await all.commit();
    await all.then(put("c", "1")).commit();
    const { entries } = await client.getRange({ prefix: "" });
    expect(entries.map(({ key, version }) => `${key}${version}`)).to.deep.equal(["a3", "b3", "c1"]);
  });

  it("can be nested in several others", async () => {
    const booking = txn().if(IS_FREE).then(put("seat", "ann"));
    for (const succeeded of [true, false]) {
      const { results } = await client.txn().then(booking).commit();
      expect(results[0]).to.include({ kind: "txn", succeeded });
    }
  });
});
