// A purge is taken back by an import and not by an undo, because an import writes each job whole, and leaves out one
// whose id has been taken again (C15, F15).
import type { Client, WatchEvent } from "@raftkv/client";
import { Layout } from "@raftkv/client/queue-layout";
import type { Context } from "../../base/context.js";
import { EXIT } from "../../base/exit-codes.js";
import type { ExitCode } from "../../base/exit-codes.js";
import { withClient } from "../../connect/cluster-request.js";
import { spanOf } from "../../export/chunks.js";
import { JobImport } from "../../export/job-import.js";
import { KeyBatches } from "../../export/key-batches.js";
import { ifAbsent } from "../../export/key-changes.js";
import { Lifetimes } from "../../export/lifetimes.js";
import { counted, wholeNumber } from "../../input/numbers.js";
import { say, sayJson } from "../../output/output.js";
import { throttled } from "../../output/progress-lines.js";
import { nonEmptyText } from "../stream/options.js";
import type { QueueArguments } from "./access.js";

export async function unpurge(
  context: Context,
  argv: QueueArguments & { from: string; to: string | undefined },
): Promise<ExitCode> {
  const namespace = argv.namespace === undefined ? "" : nonEmptyText("--namespace", argv.namespace);
  const { dead, delay, due, payload, result } = new Layout(nonEmptyText("NAME", argv.name), namespace);
  const prefix = due.slice(0, -"due/".length);
  const [from, to] = [
    wholeNumber("FROM", argv.from, 2),
    argv.to === undefined ? 0 : wholeNumber("TO", argv.to, 1),
  ];
  const report = throttled((line) => void context.err.write(`${line}\n`));
  let restored = 0;
  await withClient(context, argv, async (client, timeoutMs) => {
    const batches = new KeyBatches(client, {});
    const jobs = new JobImport(batches, (text) => context.err.write(`warning: ${text}\n`));
    const span = spanOf({ prefix: Buffer.from(prefix) });
    const lifetimes = await Lifetimes.read(client, span, { asked: from - 1, timeoutMs, warn: () => {} });
    for await (const events of deletionsIn(client, prefix, from, to)) {
      const isJob = ({ key }: WatchEvent<string>): boolean =>
        [dead, due, result].some((kind) => key.startsWith(kind));
      const arePurged = await Promise.all(
        events.map(async (event) => isJob(event) && isPurged(client, event)),
      );
      for (const [at, { key: name, previous }] of events.entries()) {
        if (!previous || !(arePurged[at] || name.startsWith(payload) || name.startsWith(delay))) continue;
        const [key, value] = [Buffer.from(name), Buffer.from(previous.value)];
        const ttlMs = lifetimes.remainingMs({ key, lease: 0, modRevision: 0 });
        // These keys must expire, and one that was written during the purge has no known time.
        if (ttlMs === 0 && (name.startsWith(result) || name.startsWith(delay))) continue;
        const entry = { kind: "entry", key, value, ttlMs, line: 0, isRepeated: false } as const;
        if (!(await jobs.add(entry)) && arePurged[at]) await batches.add(ifAbsent([key], [entry]));
        if (arePurged[at]) report(`${counted((restored += 1), "job")} so far`);
      }
    }
    await jobs.end();
    restored -= jobs.leftOutJobs;
  });
  if (argv.json) sayJson(context, { restored });
  else say(context, `${counted(restored, "job")} brought back`);
  return EXIT.done;
}

/** Yields the events of each revision that has only deleted keys, in the order of an export. */
async function* deletionsIn(
  client: Client,
  prefix: string,
  fromRevision: number,
  toRevision: number,
): AsyncGenerator<WatchEvent<string>[]> {
  const [last] = (await client.history({ prefix }, { toRevision, limit: 1 })).entries;
  if (last === undefined || last.revision < fromRevision) return;
  for await (const events of client.watch({ prefix }, { fromRevision, previous: true }).transactions()) {
    if (events.every(({ kind }) => kind === "delete"))
      yield events.toSorted((one, other) => (one.key < other.key ? -1 : 1));
    if (events.some(({ revision }) => revision >= last.revision)) return;
  }
}

/** A job that a worker has finished, during the purge or after an earlier return, must not run again. */
async function isPurged(client: Client, { key, revision }: WatchEvent<string>): Promise<boolean> {
  const [last] = (await client.history(key, { limit: 1 })).entries;
  return last?.revision === revision && last.author?.client?.startsWith("raftkv-cli ") === true;
}
