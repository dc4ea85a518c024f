import { setImmediate as nextTurn } from "node:timers/promises";
import type { Client } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { Command } from "./running.js";

/** The cluster is unavailable (3), or the outcome of a write is unknown (4). */
const OUTAGE_EXIT_CODES = [3, 4];

async function linesIn(client: Client, name: string): Promise<string[]> {
  const lines: string[] = [];
  for await (const record of client.stream(name).read()) lines.push(record.text());
  return lines;
}

describe("stream append from a pipe that stays open", () => {
  it("waits out a lost majority and appends each line exactly once (F3), unless --timeout is given @long", async () => {
    const cluster = await startCluster({ nodes: 2 });
    const client = await cluster.connect();
    const env = { RAFTKV_ENDPOINTS: cluster.endpoints.join(",") };
    const patient = new Command("stream append log", env);
    const limited = new Command("stream append other --timeout 4s", env);
    const lines: string[] = [];
    const writeToPatient = (count: number): void => {
      for (let left = count; left > 0; left -= 1) {
        const line = `line ${lines.length + 1}`;
        lines.push(line);
        patient.input.write(`${line}\n`);
      }
    };
    writeToPatient(1);
    limited.input.write("one\n");
    for (const name of ["log", "other"]) await until(`${name} has begun`, () => client.stream(name).info());

    // With the follower dead, the next lines reach the leader's log but are not acknowledged.
    const { name: leader } = await cluster.leader();
    await cluster.kill(leader === "n1" ? "n2" : "n1");
    for (let batches = 0; batches < 20; batches += 1) {
      writeToPatient(50);
      await nextTurn();
    }
    limited.input.write("two\n");
    await patient.printed(/the cluster is unavailable or overloaded; waiting to append \d+ lines/);
    expect(await limited.ended()).to.be.oneOf(OUTAGE_EXIT_CODES);
    expect(limited.said).to.include("the first line was appended");

    writeToPatient(100);
    await cluster.restart();
    await until("all lines are there", async () => (await client.stream("log").tail()).next === lines.length);
    patient.input.end();

    expect(await patient.ended(), patient.said).to.equal(0);
    expect(await linesIn(client, "log")).to.deep.equal(lines);
  });

  it("gives up in an outage once its producer has ended, even with megabytes unread @long", async () => {
    const cluster = await startCluster({ nodes: 1 });
    const client = await cluster.connect();
    const append = new Command("stream append log", { RAFTKV_ENDPOINTS: cluster.endpoint("n1") });
    append.input.write("one\n");
    await until("the first line is there", () => client.stream("log").info());
    await cluster.stop("n1");
    for (let pieces = 0; pieces < 100; pieces += 1) append.input.write(`${"x".repeat(65_535)}\n`);
    append.input.end();
    expect(await append.ended(), append.said).to.be.oneOf(OUTAGE_EXIT_CODES);
    expect(append.said).to.include("the input has ended").and.include("the first line was appended");
  });

  it("works on a cluster that allows no long session", async () => {
    const cluster = await startCluster({ nodes: 1, settings: { maxTtlMs: 120_000 } });
    const client = await cluster.connect();
    const append = new Command("stream append log", { RAFTKV_ENDPOINTS: cluster.endpoint("n1") });
    append.input.write("one\ntwo\n");
    await until("the first lines are there", () => client.stream("log").info());
    append.input.end("three");
    expect(await append.ended(), append.said).to.equal(0);
    expect(await linesIn(client, "log")).to.deep.equal(["one", "two", "three"]);
  });
});
