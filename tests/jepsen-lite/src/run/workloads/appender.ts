import { checkAppenders } from "@raftkv/checker";
import type { AppenderOperation } from "@raftkv/checker";
import { put } from "@raftkv/client";
import type { Appender, Client } from "@raftkv/client";
import { TIMEOUT_MS } from "../load.js";
import { judgement } from "./workload.js";
import type { Stage, Workload } from "./workload.js";

const STREAMS = 2;
const PIPELINE_SIZE = 6;
/** This exceeds the pipeline size, so that some appends have to wait for a slot. */
const UNDER_WAY_MAX = 8;
const ELEMENTS_OF_APPENDER = 150;
const LOG = "appender";

/** Appends elements through pipelined appenders, and uses the revisions to verify their order. */
export const appender: Workload = {
  name: "appender",
  about: "pipelined appenders: in order, nothing lost or repeated",
  async start(stage) {
    const client = await stage.load.client();
    const names: string[] = [];
    for (let at = 0; at < STREAMS; at += 1) stream(stage, client, names);
    reader(stage, client, names);
  },
  async finish({ load }, client) {
    for (const key of new Set(load.historyOf(LOG).map((operation) => operation.key)))
      await load.insist(LOG, load.newProcess(), { op: "log", key }, () => log(client, key));
  },
  judge(history) {
    const { findings, ok, reads, submitted } = checkAppenders(history as AppenderOperation[]);
    const [first] = findings;
    const facts = `${submitted} submitted, ${reads} reads`;
    return judgement(history, ok, facts, findings, first === undefined ? [] : [first.operation]);
  },
};

/** Runs a series of appenders, each with its own log. An appender is replaced when it fails or its log is full. */
function stream({ load, pauseMs, random: all }: Stage, client: Client, names: string[]): void {
  const random = all.fork();
  const free = Array.from({ length: UNDER_WAY_MAX }, () => load.newProcess());
  let current: { appender: Appender; name: string; submitted: number; hasFailed: boolean } | null = null;
  let wake = (): void => {};
  load.loop(random, pauseMs, async () => {
    while (free.length === 0) await new Promise<void>((resolve) => (wake = resolve));
    if (current === null || current.hasFailed || current.submitted === ELEMENTS_OF_APPENDER) {
      const made = client.appender({ pipelineSize: PIPELINE_SIZE, batchTimeoutMs: 2 * TIMEOUT_MS });
      current = { appender: made, name: `s${names.length}`, submitted: 0, hasFailed: false };
      names.push(current.name);
    }
    const own = current;
    own.submitted += 1;
    const { name, submitted: sequence } = own;
    const process = free.pop() as number;
    const key = `${LOG}/${name}`;
    load.alongside(async () => {
      const invocation = { op: "submit", key, appender: name, sequence } as const;
      const answer = await load.ask(LOG, process, invocation, async () => {
        await own.appender.append([put(`${key}/${sequence}`, "")]);
        return {};
      });
      if (answer === null) own.hasFailed = true;
      free.push(process);
      wake();
    });
  });
}

/** Reads the logs that are currently being written. */
function reader({ load, pauseMs, random: all }: Stage, client: Client, names: readonly string[]): void {
  const random = all.fork();
  const process = load.newProcess();
  load.loop(random, pauseMs * 4, async () => {
    const name = names.at(-1 - random.below(STREAMS));
    if (name === undefined) return;
    const key = `${LOG}/${name}`;
    await load.ask(LOG, process, { op: "log", key }, () => log(client, key));
  });
}

/** Returns the elements in revision order. An element that was put twice appears twice. */
async function log(client: Client, key: string): Promise<{ entries: (readonly [string, number])[] }> {
  const { entries } = await client.getRange({ prefix: `${key}/` });
  const name = key.slice(LOG.length + 1);
  const inOrder = [...entries].sort((a, b) => a.modRevision - b.modRevision);
  return {
    entries: inOrder.flatMap((kv) => {
      const entry = [name, Number(kv.key.slice(key.length + 1))] as const;
      return kv.version > 1 ? [entry, entry] : [entry];
    }),
  };
}
