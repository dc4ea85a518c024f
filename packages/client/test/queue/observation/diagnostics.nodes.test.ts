import { AsyncLocalStorage } from "node:async_hooks";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { JobAddMessage, JobAttemptMessage, RaftKvError, RequestMessage } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { realCluster } from "../../support/real-cluster.js";
import { QUIET } from "../scene.js";

describe("the messages on diagnostics_channel", () => {
  const real = realCluster({ nodes: 1 });
  const context = new AsyncLocalStorage<string>();
  const subscriptions: [string, (message: unknown) => void][] = [];
  const on = (name: string, listener: (message: never) => unknown): void => {
    const own = (message: unknown): void => void listener(message as never);
    subscriptions.push([name, own]);
    subscribe(name, own);
  };
  afterEach(() => {
    for (const [name, listener] of subscriptions.splice(0)) unsubscribe(name, listener);
  });

  it("report each request's start and end, in the caller's async context", async () => {
    const seen: string[] = [];
    for (const moment of ["start", "end"])
      on(`raftkv:request:${moment}`, ({ error, operation }: RequestMessage) => {
        const code = (error as RaftKvError | undefined)?.code ?? "-";
        if (context.getStore() === "caller") seen.push(`${moment} ${operation} ${code}`);
      });
    await context.run("caller", async () => {
      await real.client.namespace("shop/").put("text", "no number");
      await real.client.increment("shop/text").catch(() => {});
    });
    expect(seen).to.deep.equal([
      "start put -",
      "end put -",
      "start increment -",
      "end increment NOT_A_NUMBER",
    ]);
  });

  it("carry a trace from the code that adds a job into each of its attempts, and no further", async () => {
    const [jobs, seen] = [real.client.queue("traced"), [] as string[]];
    // A trace has room for 1,024 characters, so `baggage` is dropped and only `parent` reaches the attempts.
    on("raftkv:job:add", ({ trace }: JobAddMessage) =>
      Object.assign(trace, { baggage: "x".repeat(2_000), parent: context.getStore() }),
    );
    on("raftkv:job:start", (message: JobAttemptMessage) => {
      const { parent } = message.trace;
      if (parent !== undefined) message.around = (handler) => context.run(parent, handler);
    });
    on("raftkv:job:end", ({ attempt, error, id, outcome, queue, trace }: JobAttemptMessage) =>
      seen.push(`${queue} ${id} ${attempt} ${outcome} ${String(error)} ${Object.keys(trace).join()}`),
    );
    await context.run("request", () =>
      real.client.stm((tx) => tx.enqueue(jobs.job(1, { id: "a", backoffMs: 0 }))),
    );
    const worker = jobs.work(async ({ attempt, id }, tx) => {
      await tx.get("key");
      seen.push(`${id} runs in ${context.getStore()}`);
      if (id === "a" && attempt === 1) throw new Error("no");
    }, QUIET);
    await until("the first job is done", () => seen.length === 4);
    await jobs.add(2, { id: "b" });
    await until("the second job is done", () => seen.length === 6);
    await worker.close();
    expect(seen).to.deep.equal([
      "a runs in request",
      "traced a 1 failed Error: no parent",
      "a runs in request",
      "traced a 2 done undefined parent",
      "b runs in undefined",
      "traced b 1 done undefined ",
    ]);
  });
});
