import { rmSync } from "node:fs";
import type { Client } from "@raftkv/client";
import { durableStreams } from "@raftkv/http";
import { closeWithTest } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { backupPlace, shipped } from "../support/backed-up.js";

const trueNow = Date.now;
/** Earlier restores, or a migration, may have taken the revision this far ahead of the one that is restored. */
const FAR_AHEAD = 2 ** 50;

/** Gives out a fencing token, a record's id and an offset. `ids` has those of all records. */
async function work(client: Client) {
  const streams = durableStreams(client, { authorize: () => true });
  const send = (method: string, query = "", body: string | null = null) =>
    streams.fetch(new Request(`http://localhost/log${query}`, { method, body }));
  closeWithTest(streams);
  const token = await client.withLock("lock", (lock) => lock.token);
  await client.stream("outbox").append([{ body: "pay", timestampMs: 1 }]);
  const ids: string[] = [];
  for await (const { id } of client.stream("outbox").read()) ids.push(id);
  await send("PUT", "", "");
  const offset = (await send("POST", "", "message")).headers.get("stream-next-offset");
  return { ids, offset, send, streams, token };
}

describe("a restore to an earlier point (B9)", () => {
  afterEach(() => void (Date.now = trueNow));

  it("repeats no fencing token, record id or offset, although the clock is years behind", async () => {
    const place = backupPlace();
    const cluster = await startCluster({ nodes: 1, settings: place.settings });
    const before = await cluster.connect();
    await shipped(cluster);
    const kept = await work(before);
    const { revision } = await before.put("point", "");
    await before.raiseRevision(FAR_AHEAD);
    const lost = await work(before);
    for (const { streams } of [kept, lost]) await streams.close();
    await shipped(cluster);
    const [{ peer } = { peer: "" }] = (await cluster.status("n1")).members;
    await before.close();
    await cluster.stop("n1");
    rmSync(cluster.dataDir("n1"), { recursive: true });

    const member = ["--name", "n1", "--data-dir", cluster.dataDir("n1"), "--initial-cluster", `n1=${peer}`];
    const restored = await place.run(
      "snapshot",
      "restore",
      place.location,
      "--revision",
      `${revision}`,
      ...member,
    );
    expect(restored, restored.err).to.include({ code: 0 });
    Date.now = () => trueNow() - 10 * 365 * 86_400_000;
    await cluster.start();
    const { ids, send, token } = await work(await cluster.connect());
    expect(token).to.be.above(lost.token);
    expect(ids).to.have.length(2).and.include(kept.ids[0]).and.not.include(lost.ids[1]);
    expect(await (await send("GET", `?offset=${kept.offset}`)).text()).to.equal("message");
    expect((await send("GET", `?offset=${lost.offset}`)).status).to.equal(410);
  });
});
