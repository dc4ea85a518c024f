import { expect } from "chai";
import { metricOf, temporaryDirectory, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { WallClocks } from "./wall-clocks.js";

const DAY_MS = 86_400_000;
const YEAR_MS = 365 * DAY_MS;

describe("three node processes whose wall clocks are set (F11)", () => {
  it("lose nothing to a wrong leader, delete nothing by age without a majority, and go on afterwards", async () => {
    const clocks = new WallClocks(temporaryDirectory());
    const cluster = await startCluster({ processes: true, envOf: (name) => clocks.env(name) });
    const client = await cluster.connect();
    const [month, moment, counted] = [
      client.stream("month"),
      client.stream("moment"),
      client.stream("counted"),
    ];
    await month.create({ keepMs: 30 * DAY_MS });
    await moment.create({ keepMs: 1 });
    await counted.create({ keepRecords: 1 });
    await month.append([{ body: "r" }]);
    await client.put("day", "v", { ttlSeconds: 86_400 });
    const alarm = async (): Promise<string> => (await cluster.leader()).clockAlarm ?? "";
    const appendNow = async (): Promise<number> => {
      const { next, timestampMs } = await moment.append([{ body: "r" }]);
      expect(timestampMs).to.be.closeTo(Date.now(), DAY_MS);
      return next;
    };
    const trimmed = (stream: typeof month, to: number) =>
      until("the stream is trimmed", async () => (await stream.info())?.first === to);

    const { name } = await cluster.settled();
    clocks.set(name, YEAR_MS);
    await until("the alarm", async () => (await alarm()).includes(`${name} is 365 days ahead`));
    expect(await metricOf(cluster.endpoint((await cluster.leader()).name), "raftkv_clock_alarm")).to.equal(1);
    await trimmed(moment, await appendNow());

    // Leave one wrong clock and one right clock, with a leader that has never seen a majority agree on the time.
    const [other = ""] = cluster.names.filter((each) => each !== name);
    await cluster.kill(other);
    await cluster.restart(name);
    await until("no majority", async () => (await alarm()).includes("no majority agrees"));
    const next = await appendNow();
    await counted.append([{ body: "r" }, { body: "r" }]);
    await trimmed(counted, 1);
    expect((await moment.info())?.first).to.equal(next - 1);

    clocks.set(name, 0);
    await trimmed(moment, next);
    await until("the alarm is over", async () => (await alarm()) === "");
    expect((await month.info())?.first).to.equal(0);
    expect(await client.get("day")).not.to.equal(null);
  });
});
