// `raftkv queue unpurge` reads the deleted jobs from the history, and writes them back as an import would. It does not
// use an undo, because an import writes each job whole, and skips one whose id has been taken again (C15, F15).
import type { Client, Lock, WatchEvent } from "@raftkv/client";
import { Layout, decodeJob } from "@raftkv/client/queue-layout";
import type { Context } from "../../base/context.js";
import { CliError } from "../../base/errors.js";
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
  // These are key prefixes. A job is one key under `due`, `dead` or `result`, and its other keys accompany that one.
  const { dead, delay, due, job, payload, result } = new Layout(nonEmptyText("NAME", argv.name), namespace);
  const prefix = due.slice(0, -"due/".length);
  const [from, to] = [
    wholeNumber("FROM", argv.from, 2),
    argv.to === undefined ? 0 : wholeNumber("TO", argv.to, 1),
  ];
  const report = throttled((line) => void context.err.write(`${line}\n`));
  let [restored, hasPurge] = [0, false];
  const restore = async (client: Client, timeoutMs: number, lock: Lock): Promise<void> => {
    const batches = new KeyBatches(client, {});
    const jobs = new JobImport(batches, (text) => context.err.write(`warning: ${text}\n`));
    const lifetimesOf = (keys: string, asked: number): Promise<Lifetimes> =>
      Lifetimes.read(client, spanOf({ prefix: Buffer.from(keys) }), { asked, timeoutMs, warn: () => {} });
    const lifetimes = await lifetimesOf(prefix, from - 1);
    const lastChange = async (key: string, toRevision = 0) =>
      (await client.history(key, { toRevision, limit: 1 })).entries[0];
    // A job is not restored if it has been restored before, or if its id has been used since.
    const isStillPurged = async ({ key, previous, revision }: WatchEvent<string>): Promise<boolean> => {
      if (!previous || ![dead, due, result].some((kind) => key.startsWith(kind))) return false;
      const { id } = decodeJob(previous.value);
      const keys = id === null || key.startsWith(result) ? [key] : [key, job + id];
      return (await Promise.all(keys.map((one) => lastChange(one)))).every(
        (last) => (last?.revision ?? 0) <= revision,
      );
    };
    for await (const events of deletionsIn(client, prefix, from, to)) {
      const { key: first, revision } = events[0] as WatchEvent<string>;
      if (first.startsWith(`${lock.name}/`)) continue;
      // Workers also delete jobs during a purge, by finishing them. Only deletions by the command line count.
      if ((await lastChange(first, revision))?.author?.client?.startsWith("raftkv-cli ") !== true) continue;
      hasPurge = true;
      const arePurged = await Promise.all(events.map(isStillPurged));
      lock.signal.throwIfAborted();
      for (const [at, { key: name, previous }] of events.entries()) {
        if (!previous || !(arePurged[at] || name.startsWith(payload) || name.startsWith(delay))) continue;
        const [key, value] = [Buffer.from(name), Buffer.from(previous.value)];
        // A key gets back the TTL that it had left. `lifetimes` covers only the keys that were written before `from`.
        const known = previous.modRevision < from ? lifetimes : await lifetimesOf(name, revision - 1);
        const ttlMs = known.remainingMs({ key, lease: 0, modRevision: 0 });
        const entry = { kind: "entry", key, value, ttlMs, line: 0, isRepeated: false } as const;
        // `jobs` declines a key that it need not write along with others, such as a result. That key is put if absent.
        if (!(await jobs.add(entry)) && arePurged[at]) await batches.add(ifAbsent([key], [entry]));
        if (arePurged[at]) report(`${counted((restored += 1), "job")} so far`);
      }
    }
    if (!hasPurge)
      throw new CliError(
        "JOB_NOT_FOUND",
        EXIT.negative,
        "these revisions show no purge of that queue: check its name and --namespace, and run this as the same user or as root",
      );
    await jobs.end();
    restored -= jobs.leftOutJobs;
  };
  // Without the lock, two commands could both find a job purged, and the second could restore it after it has run.
  await withClient(context, argv, (client, timeoutMs) =>
    client.withLock(`${prefix}unpurge`, (lock) => restore(client, timeoutMs, lock), { timeoutMs }),
  );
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
