import { setTimeout as sleep } from "node:timers/promises";
import { log, until } from "@raftkv/kit";
import type { Cluster } from "@raftkv/kit/cluster";
import { startDealer } from "./balancers.js";
import { Reader, loadGuide } from "./guide.js";
import { startHandlers } from "./servers.js";
import type { Server } from "./servers.js";

const BATCH_MESSAGES = 200;
const FAULTS = ["handler", "leader", "handler", "handler", "leader", "handler", "leader", "handler"] as const;
const LIMIT_MS = 300_000;

export async function followUnderFaults(
  nodes: Cluster,
  messages: number,
  readerCount: number,
): Promise<boolean> {
  const guide = await loadGuide();
  const handlers = await startHandlers(nodes.endpoints, "faults/", 3);
  const dealer = await startDealer(handlers);
  const url = `${dealer.url}/v1/stream/numbers`;
  try {
    const errors: unknown[] = [];
    const producer = await guide.openProducer(url, 0, (error) => errors.push(error));
    const readers = Array.from(
      { length: readerCount },
      (_, at) => new Reader(guide, url, at % 4 === 3 ? "long-poll" : "sse"),
    );

    let written = 0;
    let faults = 0;
    let recovery: Promise<unknown> = Promise.resolve();
    while (written < messages && errors.length === 0) {
      // Each fault strikes while the first batches of an epoch are in flight, and after the previous fault's repair.
      const isDue = faults < FAULTS.length && written >= (messages * (faults + 1)) / (FAULTS.length + 1);
      if (isDue) await recovery.then(() => producer.restart());
      const end = Math.min(messages, written + Math.min(BATCH_MESSAGES, Math.ceil(messages / 100)));
      for (; written < end; written += 1) producer.append(String(written));
      // This sends the batch at once, and not after the guide's `lingerMs`.
      void producer.flush();
      await sleep(10);
      if (isDue)
        recovery =
          FAULTS[faults++] === "leader" ? killLeader(nodes) : restart(handlers[faults % 3] as Server);
      await until("the producer has room", () => producer.inFlightCount < 5, { limitMs: LIMIT_MS });
    }
    await producer.close();
    await recovery;
    await until("the readers end", () => readers.every(({ isDone }) => isDone), { limitMs: LIMIT_MS });

    const wrong = readers.flatMap((reader) => reader.complaints(messages));
    for (const line of [...errors, ...wrong].slice(0, 10)) log(`WRONG: ${String(line)}`);
    log(`faults: killed ${FAULTS.slice(0, faults).join(", ")}`);
    log(
      `faults: ${readerCount - wrong.length} of ${readerCount} readers have ${messages} messages once and in order`,
    );
    return errors.length === 0 && wrong.length === 0 && faults === FAULTS.length;
  } finally {
    dealer.close();
    await Promise.all(handlers.map((handler) => handler.kill()));
  }
}

async function killLeader(nodes: Cluster): Promise<void> {
  const { name } = await nodes.leader();
  await nodes.kill(name);
  await nodes.start(name);
}

async function restart(handler: Server): Promise<void> {
  await handler.kill();
  await handler.start();
}
