import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { connect } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, closeWithTest, httpGet, until } from "@raftkv/kit";
import { planCopies } from "./copies.js";
import type { Copy } from "./copies.js";

const JOB_EVERY_MS = 250;
const FLAGS = 10;

export interface Faults {
  readonly blockMs: number;
  readonly stopMs: number;
  /** The number of writers for each copy, and the pause of each between two requests. */
  readonly writers: number;
  readonly pauseMs: number;
  readonly env: Readonly<Record<string, string>>;
  readonly log: (line: string) => void;
}

/** Sets flags through every copy, and remembers the newest acknowledged revision of each flag. */
class Load {
  acknowledged = 0;
  readonly revisions = new Map<string, number>();
  #isOver = false;
  readonly #writers: Promise<void>[];

  constructor(copies: readonly Copy[], { pauseMs, writers }: Faults) {
    this.#writers = copies.flatMap((copy) =>
      Array.from({ length: writers }, () => this.#write(copy, pauseMs)),
    );
  }

  async close(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#writers);
  }

  async #write({ name, web }: Copy, pauseMs: number): Promise<void> {
    for (let sent = 0; !this.#isOver; sent += 1) {
      const key = `flags/f${sent % FLAGS}`;
      try {
        const request = { method: "PUT", body: `${name} ${sent}`, signal: AbortSignal.timeout(PATIENCE_MS) };
        const { revision } = (await (await fetch(`http://${web}/${key}`, request)).json()) as {
          revision?: number;
        };
        if (revision !== undefined) {
          this.acknowledged += 1;
          this.revisions.set(key, Math.max(revision, this.revisions.get(key) ?? 0));
        }
      } catch {
        // The copy is down.
        await sleep(100);
      }
      await sleep(pauseMs);
    }
  }
}

/** Runs the example under load through three faults. Returns what went wrong. */
export async function runFaults(faults: Faults): Promise<string[]> {
  const { blockMs, env, log, stopMs } = faults;
  const variables = { ...env, JOB_EVERY_MS: String(JOB_EVERY_MS), BLOCK_MS: String(blockMs) };
  const copies = await planCopies(["a", "b", "c"], variables);
  for (const copy of copies) copy.start();
  for (const copy of copies) await copy.ready();
  const endpoints = copies.map(({ endpoint }) => endpoint);
  const client = closeWithTest(await connect({ endpoints, timeoutMs: PATIENCE_MS }));
  const load = closeWithTest(new Load(copies, faults));
  const wrong: string[] = [];
  const statuses = () => Promise.all(copies.map((copy) => copy.status()));
  const named = (name: string | null | undefined) => copies.find((copy) => copy.name === name) ?? null;
  const leader = () => until("a node leads", async () => named((await statuses())[0]?.leader));
  const worker = () =>
    until("a copy runs the jobs", async () => named((await client.election("jobs/leader").leader())?.text()));
  const lastNight = async () => Number((await client.get("jobs/last-night"))?.text() ?? 0);
  const goesOn = async (): Promise<void> => {
    const [writes, night] = [load.acknowledged, await lastNight()];
    await until(
      "writes and jobs go on",
      async () => load.acknowledged > writes && (await lastNight()) > night,
    );
  };
  await goesOn();

  const blocked = await leader();
  const terms = async () => (await statuses()).map(({ term }) => term).join();
  const termsBefore = await terms();
  blocked.service?.kill("SIGUSR2");
  await until("the service is blocked", () => /^blocked$/m.test(blocked.output));
  const before = load.acknowledged;
  await until("the service runs again", () => /^unblocked$/m.test(blocked.output));
  const during = load.acknowledged - before;
  await goesOn();
  const termsAfter = await terms();
  log(
    `${blocked.name} led and was blocked for ${blockMs} ms: terms ${termsBefore} → ${termsAfter}, ${during} writes`,
  );
  if (termsAfter !== termsBefore) wrong.push("the blocked service caused an election");

  const stopped = await worker();
  stopped.signalAll("SIGSTOP");
  await Promise.all([sleep(stopMs), goesOn()]);
  stopped.signalAll("SIGCONT");
  await stopped.ready();
  log(`${stopped.name} ran the jobs and was stopped for at least ${stopMs} ms`);

  const killed = await leader();
  killed.signalAll("SIGKILL");
  await killed.gone();
  await goesOn();
  killed.start();
  await killed.ready();
  log(`${killed.name} led and was killed`);

  await load.close();
  wrong.push(...(await flagProblems(client, copies, load)));
  log(`${load.acknowledged} writes were acknowledged, and the three copies show the stored flags`);
  wrong.push(...(await jobProblems(client, copies, log)));
  await client.close();
  for (const copy of copies) {
    copy.service?.kill("SIGTERM");
    await until(`${copy.name} has exited with 0`, () => copy.service?.exitCode === 0);
    await copy.gone();
  }
  return wrong;
}

async function flagProblems(client: Client, copies: readonly Copy[], load: Load): Promise<string[]> {
  const entries = await until("all copies show the stored flags", async () => {
    const range = await client.getRange({ prefix: "flags/" });
    const stored = Object.fromEntries(range.entries.map((entry) => [entry.key, entry.text()]));
    const shown = await Promise.all(copies.map(({ web }) => httpGet(web, "/flags")));
    return shown.every(({ body }) => isDeepStrictEqual(JSON.parse(body), stored)) && range.entries;
  });
  return [...load.revisions]
    .filter(([key, revision]) => (entries.find((entry) => entry.key === key)?.modRevision ?? 0) < revision)
    .map(([key, revision]) => `the write of ${key} at revision ${revision} is lost`);
}

/** Each night must have one report, written once. Only one of the three faults may make a job start again. */
async function jobProblems(client: Client, copies: readonly Copy[], log: Faults["log"]): Promise<string[]> {
  const { entries } = await client.getRange({ prefix: "reports/" });
  const output = copies.map((copy) => copy.output).join("\n");
  const repeats = (verb: string): number => {
    const nights = [...output.matchAll(new RegExp(`${verb} the job of night (\\d+)`, "g"))].map(
      ([, night]) => night,
    );
    return nights.length - new Set(nights).size;
  };
  const nights = entries.map(({ key }) => Number(key.slice("reports/".length)));
  const missing = Math.max(...nights) - Math.min(...nights) + 1 - nights.length;
  const twice = entries.filter(({ version }) => version !== 1).length + repeats("has finished");
  const restarted = repeats("starts");
  const summary = `${nights.length} jobs: ${missing} skipped, ${twice} finished twice, ${restarted} started again`;
  log(summary);
  return missing === 0 && twice === 0 && restarted <= 3 ? [] : [summary];
}
