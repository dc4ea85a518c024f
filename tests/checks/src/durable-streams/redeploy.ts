import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { log, until } from "@raftkv/kit";
import { freePorts } from "@raftkv/node";
import { startHaproxy } from "./balancers.js";
import { Reader, loadGuide } from "./guide.js";
import { Server, startHandlers } from "./servers.js";

const COPY = fileURLToPath(new URL("copy.js", import.meta.url));
const DEPLOYMENTS = 9;
/** The writer flushes after this many batches, and restarts after every other flush. */
const FLUSH_BATCHES = 15;
const BATCHES = 1_000;
const LIMIT_MS = 120_000;

/** The three copies are an Express app, a Fastify app and `raftkv stream serve`. */
async function startCopies(endpoints: readonly string[]): Promise<Server[]> {
  const served = await startHandlers(endpoints, "redeploy/", 1);
  const ports = await freePorts(2);
  const apps = ["express", "fastify"].map((name, at) =>
    new Server([COPY, name, endpoints.join(","), String(ports[at])]).start(),
  );
  return [...(await Promise.all(apps)), ...served];
}

export async function writeWhileRedeploying(
  { endpoints }: { readonly endpoints: string[] },
  haproxy: string,
  messages: number,
): Promise<boolean> {
  const guide = await loadGuide();
  const copies = await startCopies(endpoints);
  const balancer = await startHaproxy(haproxy, copies);
  const url = `${balancer.url}/v1/stream/numbers`;
  const wrong: unknown[] = [];
  const onError = (error: Error): void => void wrong.push(error);
  async function redeploy(at: number): Promise<void> {
    const copy = copies[at] as Server;
    await copy.kill("SIGTERM");
    await copy.start();
  }

  try {
    let producer = await guide.openProducer(url, 0, onError);
    const readers = [new Reader(guide, url, "sse"), new Reader(guide, url, "long-poll")];
    let [written, deployments] = [0, 0];
    let deployment = Promise.resolve();
    for (let batch = 1; written < messages && wrong.length === 0; batch += 1) {
      const isDue =
        deployments < DEPLOYMENTS && written >= (messages * (deployments + 1)) / (DEPLOYMENTS + 1);
      if (isDue) await deployment;
      for (const end = Math.ceil((messages * batch) / BATCHES); written < end; written += 1)
        producer.append(String(written));
      // This sends the batch at once. With the guide's `lingerMs` alone, requests would seldom overtake each other.
      void producer.flush();
      await sleep(6);
      if (isDue) deployment = redeploy(deployments++ % copies.length);
      if (batch % FLUSH_BATCHES === 0) await producer.flush();
      if (batch % (4 * FLUSH_BATCHES) === 0)
        producer = await guide.openProducer(url, producer.epoch + 1, onError);
      else if (batch % (2 * FLUSH_BATCHES) === 0) await producer.restart();
    }
    await producer.close().catch(onError);
    await deployment;
    if (wrong.length === 0) {
      readers.push(new Reader(guide, url, "long-poll"));
      await until("the readers end", () => readers.every(({ isDone }) => isDone), { limitMs: LIMIT_MS });
      wrong.push(...readers.flatMap((reader) => reader.complaints(messages)));
    }
    for (const line of wrong.slice(0, 10)) log(`WRONG: ${String(line)}`);
    const verdict = wrong.length === 0 ? "the stream has each once and in order" : "BROKEN";
    log(
      `redeploy: ${written} messages, ${deployments} deployments, ${producer.epoch} restarts of the writer; ${verdict}`,
    );
    return wrong.length === 0 && deployments === DEPLOYMENTS;
  } finally {
    balancer.close();
    await Promise.all(copies.map((copy) => copy.kill()));
  }
}
