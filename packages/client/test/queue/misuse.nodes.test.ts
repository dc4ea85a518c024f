import { mock } from "node:test";
import { connect } from "@raftkv/client";
import type { Job } from "@raftkv/client";
import { failure, until } from "@raftkv/kit";
import { expect } from "chai";
import { realCluster } from "../support/real-cluster.js";
import { warningsOf } from "../support/warnings.js";

/** Asserts that there is one warning for each pattern, in the same order. */
function expectMatching(warnings: readonly string[], patterns: readonly RegExp[]): void {
  expect(warnings).to.have.length(patterns.length);
  for (const [at, pattern] of patterns.entries()) expect(warnings[at]).to.match(pattern);
}

describe("a queue that is used in a way that cannot work", () => {
  const real = realCluster({ nodes: 1 });

  it("refuses add(job()), and keeps a job whose handler is or returns a generator", async () => {
    const jobs = real.client.queue("generated");
    async function* lazy(): AsyncGenerator<never, void> {}
    expect(() => jobs.work(lazy)).to.throw("is a generator");
    expect((await failure(jobs.add(jobs.job(1)))).message).to.include("result of job()");
    await jobs.add({ op: "plain" }, { attempts: 1 });
    const worker = jobs.work(() => lazy(), { onError: () => {} });
    await until("the job is dead", async () => (await jobs.counts()).dead === 1);
    await worker.close();
  });

  it("refuses a cron expression that means other times in its own dialect", async () => {
    const jobs = real.client.queue("dialects");
    for (const cron of ["0 12 * * ? *", "0 12 ? * 2 *", "0 0 12 ? * 2-6"])
      expect((await failure(jobs.schedule("a", { cron }))).message).to.match(/AWS|Quartz/);
    for (const cron of ["0 0 12 * * ?", "0 0 12 ? * MON#2", "0 12 * * 1"]) await jobs.schedule("a", { cron });
    await jobs.unschedule("a");
  });

  it("refuses data that JSON would not keep, but only drops and reports such a result", async () => {
    const jobs = real.client.queue("lossy");
    expect(await failure(jobs.add({ price: Number.NaN }))).to.include({ code: "INVALID_VALUE" });
    await jobs.add(1, { id: "a", keepMs: 600_000 });
    const errors: unknown[] = [];
    const worker = jobs.work(() => ({ price: Number.NaN }), { onError: (error) => errors.push(error) });
    await until("the job is done", async () => (await jobs.get("a"))?.state === "done");
    await worker.close();
    expect(errors).to.have.length(1);
    expect(String(errors[0])).to.match(/the result of the job a is not kept: .*"price" is NaN/);
  });

  it("warns once of postpone() without return", async () => {
    const jobs = real.client.queue("postponed");
    async function runTwice(handler: (job: Job) => unknown): Promise<void> {
      let runs = 0;
      const worker = jobs.work(async (job) => {
        runs += 1;
        return handler(job);
      });
      await until("the job has run twice", () => runs > 1);
      await worker.close();
    }
    const warnings = await warningsOf(async () => {
      await jobs.add(null);
      await runTwice((job) => job.postpone(0));
      await runTwice((job) => {
        job.postpone(0);
      });
    });
    expectMatching(warnings, [/postpone/]);
  });

  it("refuses a bad value or an unknown name, and lets close() be a listener", async () => {
    const jobs = real.client.queue("strict");
    for (const options of [{ priority: 5 }, { keepMs: -1 }, { keepms: 1 }, { delaySeconds: 9 }])
      expect((await failure(jobs.add(1, options as never))).message).to.include(Object.keys(options)[0]);
    const named = ["mail", { id: "7" }, { delay: 9 }] as unknown as [string];
    expect((await failure(jobs.add(...named))).message).to.include("two arguments");
    const rates = [5, { max: 1, duration: 9 }, { max: 1, perMs: 9, groupKey: "a" }];
    for (const options of [{ timeLimit: 1 }, { timeLimitMs: 0 }, ...rates.map((rate) => ({ rate }))])
      expect(() => jobs.work(() => {}, options as never)).to.throw(Object.keys(options)[0]);
    const worker = jobs.work(() => {});
    for (const options of [{ graceMs: -1 }, { force: true }, 500, true])
      expect(await failure(worker.close(options as never))).to.include({ code: "INVALID_ARGUMENT" });
    for (const given of ["SIGTERM", new Event("abort"), null, { timeoutMs: 5 }])
      await worker.close(given as never);
    expect((await jobs.counts()).waiting).to.equal(0);
  });

  it("takes a job's data as its own options, but nothing else that happens to hold the data", async () => {
    const [jobs, order] = [real.client.queue("records"), { id: "o7", city: "Oslo" }];
    expect(await jobs.add(order, order)).to.deep.equal({ id: "o7", added: true });
    expect((await failure(jobs.add("o8", { jobId: "o8" } as never))).message).to.include('"jobId"');
  });

  it("suggests the option that was meant: id for ID, and timeLimitMs for timeout", async () => {
    const jobs = real.client.queue("jobs");
    expect(() => jobs.job(1, { ID: "a" } as never)).to.throw('did you mean "id"?');
    const { message } = await failure(jobs.add(1, { timeout: 5 } as never));
    expect(message).to.include('"timeLimitMs" of work()');
  });

  it("warns that timeoutMs is no time limit, and refuses postpone() after the handler has returned", async () => {
    const jobs = real.client.queue("limits");
    await jobs.add(1);
    const handled: Job[] = [];
    const warnings = await warningsOf(async () => {
      const worker = jobs.work((job) => void handled.push(job), { timeoutMs: 500 } as never);
      await until("the job has run", () => handled.length > 0);
      await worker.close();
      const both = { timeoutMs: 500, timeLimitMs: 500 };
      await jobs.work(() => {}, both).close();
    });
    expectMatching(
      warnings.filter((text) => text.startsWith("in the")),
      [/ignores "timeoutMs"/],
    );
    expect(() => handled[0]?.postpone(1)).to.throw("an await may be missing");
  });

  it("warns of a failed attempt with its stack, and of the worker's own errors, if there is no onError", async () => {
    const jobs = real.client.queue("unheard");
    await jobs.add(1, { id: "j", attempts: 2, backoffMs: 0 });
    const emitted = mock.method(process, "emitWarning", () => {});
    try {
      const worker = jobs.work(() => Promise.reject(new Error("boom")));
      await until("the job is dead", () => emitted.mock.callCount() === 2);
      await real.client.delete({ prefix: "queues/unheard/v1/claimer/" });
      await until("the lease is lost", () => emitted.mock.callCount() === 3);
      await worker.close();
    } finally {
      emitted.mock.restore();
    }
    const [first, last, own] = emitted.mock.calls.map((call) => JSON.stringify(call.arguments));
    expect(first).to.match(/attempt 1 of the job j failed: boom.*RAFTKV_JOB_FAILED.*Error: boom/);
    expect(last).to.include("attempt 2 of the job j failed, and the job is dead: boom");
    expect(own).to.match(/queue unheard.*LEASE_NOT_FOUND.*RAFTKV_WORKER_ERROR/);
  });

  it("refuses an ambiguous or misspelled time zone", async () => {
    for (const timeZone of ["BST", "Europe/Olso"]) {
      const { message } = await failure(
        real.client.queue("zones").schedule("s", { cron: "@daily", timeZone }),
      );
      expect(message).to.contain("an IANA name");
    }
  });

  it("refuses work() on a closed client", async () => {
    const client = await connect({ endpoints: real.cluster.endpoints });
    await client.close();
    expect(() => client.queue("jobs").work(() => {}))
      .to.throw()
      .with.property("code", "CLOSED");
  });
});
