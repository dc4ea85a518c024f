import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo } from "node:net";
import { connect as connectClient } from "@raftkv/client";
import { PATIENCE_MS, closeWithTest, until } from "@raftkv/kit";
import { expect } from "chai";
import { commandsOnOneNode } from "../support/one-node-commands.js";

const JOB_BYTES = 900;
const JOBS = 10;

/** Relays to a node, and holds the first message that is large enough to contain the jobs until `release`. */
async function stallingLink(endpoint: string) {
  const [host, port] = endpoint.split(":") as [string, string];
  const link = { endpoint: "", release: null as (() => void) | null };
  const server = createServer((near) => {
    const far = connect(Number(port), host);
    for (const socket of [near, far])
      socket.on("error", () => undefined).on("close", () => [near, far].forEach((one) => one.destroy()));
    far.pipe(near);
    near.on("data", (bytes) => {
      if (link.release !== null || bytes.length < JOBS * JOB_BYTES) return void far.write(bytes);
      near.pause();
      link.release = () => far.write(bytes, () => near.resume());
    });
  });
  await once(server.listen(0, host), "listening");
  closeWithTest({ close: () => void server.close() });
  link.endpoint = `${host}:${(server.address() as AddressInfo).port}`;
  return link;
}

describe("raftkv queue unpurge", () => {
  const { must, node, run } = commandsOnOneNode();

  it("writes no job once its lock has passed on (F15)", async () => {
    const client = closeWithTest(await connectClient({ endpoints: [node.endpoint], timeoutMs: PATIENCE_MS }));
    const queue = client.queue("mail");
    for (let count = 0; count < JOBS; count += 1) await queue.add("x".repeat(JOB_BYTES));
    await must("queue purge mail --all --yes");
    const link = await stallingLink(node.endpoint);
    const stalled = run(["queue", "unpurge", "mail", "2"], { env: { RAFTKV_ENDPOINTS: link.endpoint } });
    const release = await until("its write is held", () => link.release);

    const [holder] = (await client.getRange({ prefix: "queues/mail/v1/unpurge/" })).entries;
    await client.revokeLease(holder?.lease ?? 0);
    expect(await must("queue unpurge mail 2")).to.equal(`${JOBS} jobs brought back\n`);
    let runs = 0;
    const worker = queue.work(() => void (runs += 1));
    await until("the jobs have run", () => runs === JOBS);
    await worker.close();

    release();
    const { code, err } = await stalled;
    expect([code, err.includes("LOCK_LOST")], err).to.deep.equal([5, true]);
    expect(await queue.counts()).to.include({ waiting: 0, active: 0 });
  });
});
