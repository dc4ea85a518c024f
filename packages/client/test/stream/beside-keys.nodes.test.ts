import { append, put } from "@raftkv/client";
import { expect } from "chai";
import { all, fill, numbers, realCluster, recreate } from "../support/real-cluster.js";

describe("skipStreams", () => {
  const real = realCluster({ nodes: 1 });
  const keys = ["p/a", "p/m", "p/m\u0001", "p/z"];
  const range = { prefix: "p/" };

  // A stream stores each append as one key, a chunk. Here 60 chunks lie before, between and after the 4 plain keys.
  before(async () => {
    for (const key of keys) await real.client.put(key, "v");
    for (const name of ["p/", "p/m", "p/zz"])
      await Promise.all(numbers(0, 20).map(() => real.client.stream(name).append([{ body: "r" }])));
  });

  it("leaves the chunks out of ranges and counts, with any order, page size and limit", async () => {
    const { client } = real;
    for (const order of ["ascending", "descending"] as const)
      for (const pageSize of [0, 1, 3])
        for (const limit of [0, 1, 3]) {
          const { entries } = await client.getRange(range, { skipStreams: true, order, pageSize, limit });
          const expected = (order === "ascending" ? keys : keys.toReversed()).slice(0, limit || undefined);
          expect(
            entries.map(({ key }) => key),
            `${order} ${pageSize} ${limit}`,
          ).to.deep.equal(expected);
        }
    expect(await client.count(range)).to.equal(64);
    expect(await client.count(range, { skipStreams: true })).to.equal(4);
    expect(await client.namespace("p/").count({ prefix: new Uint8Array(0) }, { skipStreams: true })).to.equal(
      4,
    );
  });

  it("reads at most one page of each stream", async () => {
    const pages = await all(real.client.rangePages(range, { skipStreams: true, pageSize: 2 }));
    expect(pages.length).to.be.at.most(6);
    expect(pages.at(-1)?.more).to.equal(false);
  });

  it("leaves the chunks out of a watch", async () => {
    const { client } = real;
    const watch = client.watch({ prefix: "w/" }, { skipStreams: true });
    await watch.started;
    await client.stream("w/s").append([{ body: "alone" }]);
    await client
      .txn()
      .then(append("w/s", [{ body: "together" }]), put("w/k", "v"))
      .commit();
    for await (const events of watch.transactions()) {
      expect(events.map(({ key }) => key)).to.deep.equal(["w/k"]);
      break;
    }
  });
});

describe("Stream.lag", () => {
  const real = realCluster({ nodes: 1 });

  it("follows the position through appends, a trim and a recreated stream", async () => {
    const stream = real.fresh();
    // `fill` appends the records [from, to), whose timestamps are 1 ms apart.
    await fill(stream, 0, 4, 1);
    expect(await stream.lag("position")).to.equal(null);
    await stream.consume("position", () => {}, { follow: false });
    expect(await stream.lag("position")).to.deep.equal({ next: 4, records: 0, behindMs: 0 });
    await fill(stream, 4, 10, 1);
    expect(await stream.lag("position")).to.deep.equal({ next: 4, records: 6, behindMs: 5 });
    await stream.trim(7);
    expect(await stream.lag("position")).to.deep.equal({ next: 4, records: 6, behindMs: 2 });
    await recreate(stream);
    await fill(stream, 0, 2, 1);
    expect(await stream.lag("position")).to.deep.equal({ next: 0, records: 2, behindMs: 1 });
  });
});
