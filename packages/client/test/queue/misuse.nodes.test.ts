import { connect } from "@raftkv/client";
import type { Job } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { realCluster } from "../support/real-cluster.js";
import { warningsOf } from "../support/warnings.js";

describe("a queue that is used in a way that cannot work", () => {
  const real = realCluster({ nodes: 1 });

  it("warns once of add(job()), and of a generator as a handler", async () => {
    const jobs = real.client.queue("jobs");
    const warnings = await warningsOf(async () => {
      await jobs.work(async () => {}).close();
      await jobs.work(async function* () {}).close();
      await jobs.add({ op: "plain" });
      for (const data of [1, 2]) await jobs.add(jobs.job(data));
    });
    const own = warnings.filter((text) => text.startsWith("in the queue jobs"));
    expect(own.map((text) => /generator|result of job/.exec(text)?.[0])).to.deep.equal([
      "generator",
      "result of job",
    ]);
  });

  it("warns once of another dialect's cron expression, and of postpone() without return", async () => {
    const jobs = real.client.queue("doubts");
    const foreign = ["0 12 * * ? *", "0 12 ? * 2 *", "0 0 12 ? * 2-6"];
    const warnings = await warningsOf(async () => {
      for (const cron of [...foreign, ...foreign, "0 0 12 * * ?", "0 0 12 ? * MON#2", "0 12 * * 1"])
        await jobs.schedule("a", { cron });
      await jobs.unschedule("a");
      await jobs.add(null);
      for (const isReturned of [true, false]) {
        let runs = 0;
        const worker = jobs.work(async (job) => {
          runs += 1;
          if (isReturned) return job.postpone(0);
          job.postpone(0);
        });
        await until("the job has run twice", () => runs > 1);
        await worker.close();
      }
    });
    expect(warnings.map((text) => /AWS|Quartz|postpone/.exec(text)?.[0])).to.deep.equal([
      "AWS",
      "AWS",
      "Quartz",
      "postpone",
    ]);
  });

  it("only warns of mistakes in options that are newer than 0.3.0, which older programs may pass", async () => {
    const jobs = real.client.queue("lenient");
    const warnings = await warningsOf(async () => {
      await jobs.add(1, { id: "a", priority: 5, keepms: 1 } as never);
      await jobs.pause();
      const worker = jobs.work(() => {}, { timeLimit: 1, timeLimitMs: 0, rate: 5 } as never);
      await worker.close({ graceMs: -1, signal: AbortSignal.abort() } as never);
      await worker.close("SIGTERM" as never);
    });
    expect(warnings).to.include("in the queue lenient, a worker runs without any rate limit");
    const subjects = warnings
      .filter((text) => !text.startsWith("in the"))
      .map((text) => /"(\w+)":|because (\S+)/.exec(text)?.slice(1).join(""));
    expect(subjects).to.deep.equal([
      "keepms",
      "priority",
      "timeLimit",
      "timeLimitMs",
      "rate.max",
      "signal",
      "graceMs",
    ]);
    expect(await jobs.get("a")).to.include({ state: "waiting", priority: "normal" });
  });

  it("suggests the option that was meant: id for ID, and timeLimitMs for timeout", () => {
    expect(() => real.client.queue("jobs").job(1, { ID: "a" } as never)).to.throw('did you mean "id"?');
    const adding = real.client.queue("jobs").add(1, { timeout: 5 } as never);
    return adding.then(String, String).then((text) => expect(text).to.include('"timeLimitMs" of work()'));
  });

  it("warns of limits that would be ignored, and refuses a late postpone() and an ambiguous time zone", async () => {
    const jobs = real.client.queue("limits");
    await jobs.add(1);
    let handler = (_job: Job): void => {};
    const begun = new Promise<Job>((resolve) => void (handler = resolve));
    const warnings = await warningsOf(async () => {
      const worker = jobs.work(handler, { timeoutMs: 500 } as never);
      await begun;
      await worker.close(500 as never);
    });
    expect(warnings.join()).to.contain('ignores "timeoutMs"').and.contain("close(500) waits");
    const job = await begun;
    expect(() => job.postpone(1)).to.throw("an await may be missing");
    for (const timeZone of ["BST", "Europe/Olso"])
      expect(await jobs.schedule("s", { cron: "@daily", timeZone }).catch(String)).to.contain("an IANA name");
  });

  it("warns of work() on a closed client", async () => {
    const client = await connect({ endpoints: real.cluster.endpoints });
    await client.close();
    const warnings = await warningsOf(() => client.queue("jobs").work(() => {}));
    expect(warnings).to.deep.equal(["in the queue jobs, work() does nothing, because the client is closed"]);
  });
});
