import { once } from "node:events";
import { connect as dial, createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { closeWithTest, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { statesOf } from "../../dist/config/follow.js";

const TIMEOUT_MS = 500;
const VALUE = "a value that travels slowly";

describe("following the settings under a prefix", () => {
  it("waits for a first read that takes longer than the timeout (C28)", async () => {
    const cluster = await startCluster({ nodes: 1 });
    await (await cluster.connect()).put("app/KEY", VALUE);
    const link = createServer((near) => {
      const far = dial(Number(cluster.endpoint("n1").split(":")[1]), "127.0.0.1");
      near
        .on("error", () => {})
        .on("close", () => far.destroy())
        .pipe(far);
      far
        .on("error", () => {})
        .on("data", (bytes: Buffer) => {
          if (!bytes.includes(VALUE)) return void near.write(bytes);
          far.pause();
          setTimeout(() => near.write(bytes, () => far.resume()), 2 * TIMEOUT_MS);
        });
    }).listen(0, "127.0.0.1");
    closeWithTest({ close: () => void link.close() });
    await once(link, "listening");
    const endpoints = [`127.0.0.1:${(link.address() as AddressInfo).port}`];
    let client: Client | null = null;
    await until(
      "the client is connected",
      async () => (client = await connect({ endpoints, timeoutMs: TIMEOUT_MS }).catch(() => null)),
    );
    closeWithTest(client!);
    const states = statesOf({
      prefix: "app/",
      consistency: "serializable",
      withClient: (body) => body(client!),
      warn: (text) => expect.fail(text),
      signal: new AbortController().signal,
    });
    const { value: first } = await states.next();
    await states.return();
    expect([...(first?.values ?? [])]).to.deep.equal([["KEY", VALUE]]);
  });
});
