// A service shares one client between its requests, each with its own context, signal and optional values.
import { AsyncLocalStorage } from "node:async_hooks";
import { connect, put } from "@raftkv/client";
import { until } from "@raftkv/kit";
import { expect } from "chai";
import { all, numbers, realCluster } from "./support/real-cluster.js";
import { warningsOf } from "./support/warnings.js";

describe("a client that many requests share", () => {
  const real = realCluster({ nodes: 1 });

  it("runs each callback of an appender, a stream's writer and a lease in its own caller's context", async () => {
    const { client } = real;
    const stream = real.fresh();
    await stream.create();
    const [tenant, appender, writer] = [new AsyncLocalStorage<number>(), client.appender(), stream.writer()];
    const seen: (number | undefined)[] = [];
    const request = async (own: number): Promise<void> => {
      const note = (): void => void seen.push((tenant.getStore() ?? NaN) - own);
      await Promise.all([appender.append([put("audit", "")], note), writer.append([{ body: "" }], note)]);
      await client.revokeLease((await client.lease({ ttlSeconds: 1, onLost: note })).id);
    };
    await Promise.all(numbers(0, 6).map((own) => tenant.run(own, request, own)));
    await until("all have been called", () => seen.length === 18);
    expect(seen).to.deep.equal(seen.map(() => 0));
  });

  it("lets any number of calls wait on one signal without a warning", async () => {
    const { signal } = new AbortController();
    const queue = (await real.connect()).queue("mail");
    const warnings = await warningsOf(() =>
      Promise.all(
        numbers(0, 30).map(async (at) => {
          const [, registration] = await Promise.all([
            queue.add(at, { signal }),
            real.client.register(`signal/${at}`, "", { signal }),
            real.client.withLock("signal", () => {}, { signal }),
          ]);
          await registration.close();
        }),
      ),
    );
    expect(warnings).to.deep.equal([]);
  });

  it("takes undefined for a missing option, in its types too", async () => {
    const request = { signal: undefined, timeoutMs: undefined };
    const login = { user: undefined, password: undefined, tls: undefined, clusterId: undefined };
    const client = await connect({
      endpoints: real.cluster.endpoints,
      clientName: undefined,
      ...login,
      ...request,
    });
    try {
      await client.put("u/a", "1", { lease: undefined, keepTtl: undefined, previous: undefined, ...request });
      const selection = { limit: undefined, order: undefined, revision: undefined, consistency: undefined };
      expect((await client.getRange({ prefix: "u/" }, { ...selection, ...request })).entries).to.have.length(
        1,
      );
      const values = client.json({ prefix: "u/", schema: undefined });
      expect(
        (await values.page({ prefix: undefined, limit: undefined, order: undefined })).entries,
      ).to.have.length(1);
      await client.withLock("l", () => {}, { ttlSeconds: undefined, wait: undefined, ...request });
      await client.watch("u/a", { fromRevision: undefined, onConnected: undefined, signal: undefined })
        .started;
      const stream = client.stream("s");
      await stream.create({
        keepMs: undefined,
        keepBytes: undefined,
        startSeq: undefined,
        ifExists: undefined,
      });
      await stream.append([{ body: "", headers: undefined, timestampMs: undefined }], {
        matchSeq: undefined,
        fence: undefined,
      });
      const reading = {
        from: undefined,
        end: undefined,
        limit: undefined,
        order: undefined,
        follow: undefined,
      };
      expect(await all(stream.read(reading))).to.have.length(1);
    } finally {
      await client.close();
    }
  });
});
