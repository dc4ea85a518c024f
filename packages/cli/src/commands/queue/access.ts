// Helpers that the `raftkv queue` commands share.
import type { Client, Queue } from "@raftkv/client";
import { Layout, rootOf } from "@raftkv/client/internal/names";
import { shellWord } from "@raftkv/node/visible-text";
import type { Context } from "@raftkv/base/command";
import { CliError, EXIT } from "@raftkv/base/command";
import { withClient } from "../../connect/cluster-request.js";
import type { ClusterOptions } from "../../connect/cluster-request.js";
import { nonEmptyText, shownBytes } from "../../input/byte-text.js";
import { namespaceHint } from "./namespace-hint.js";

export interface QueuesArguments extends ClusterOptions {
  readonly namespace: string | undefined;
}

export interface QueueArguments extends QueuesArguments {
  readonly name: string;
}

/** Optional string arguments with the given names. */
export type Texts<Name extends string> = { readonly [Key in Name]?: string | undefined };

/** Looks for the queue in other namespaces, in case --namespace is wrong or missing. See namespace-hint.ts. */
type Hint = (name: string | null) => Promise<string | null>;

export const STATES = ["waiting", "delayed", "active", "dead"] as const;
const SHOWN_CHARACTERS = 100;

export function inNamespace<T>(
  context: Context,
  argv: QueuesArguments,
  body: (client: Client, hint: Hint) => Promise<T>,
): Promise<T> {
  const prefix = argv.namespace === undefined ? "" : nonEmptyText("--namespace", argv.namespace);
  return withClient(context, argv, (client) =>
    body(prefix === "" ? client : client.namespace(prefix), (name) => namespaceHint(client, prefix, name)),
  );
}

export function sayHint(context: Context, hint: string | null): void {
  if (hint !== null) context.err.write(`hint: ${hint}\n`);
}

/** Adds the hint to an error's message, because a script may read all of standard error as one JSON object. */
export function hinted(message: string, hint: string | null): string {
  return hint === null ? message : `${message}; ${hint}`;
}

export function withQueue<T>(
  context: Context,
  argv: QueueArguments,
  body: (queue: Queue, hint: () => Promise<string | null>, client: Client) => Promise<T>,
): Promise<T> {
  const name = nonEmptyText("NAME", argv.name);
  return inNamespace(context, argv, (client, hint) => body(client.queue(name), () => hint(name), client));
}

/** Shortens a text to one cell of a table. `--json` prints it whole. */
export function cellOf(text: string): string {
  const short = text.length > SHOWN_CHARACTERS ? `${text.slice(0, SHOWN_CHARACTERS)}…` : text;
  return shownBytes(Buffer.from(short.replaceAll(/\s+/g, " ")), "raw");
}

/** Like `withQueue`, but a misspelt name is an error, since pausing or looking at such a queue would seem to work. */
export function withExistingQueue<T>(
  context: Context,
  argv: QueueArguments,
  body: (queue: Queue, client: Client) => Promise<T>,
): Promise<T> {
  return withQueue(context, argv, async (queue, hint, client) => {
    const otherNamespaceHint = await hint();
    if (!(await exists(client, queue)))
      throw new CliError("QUEUE_NOT_FOUND", EXIT.negative, hinted(noQueue(queue), otherNamespaceHint));
    const result = await body(queue, client);
    // The hint is useful even now, since a job that was added without --namespace creates a second queue of this name.
    if (argv.namespace === undefined && !argv.json) sayHint(context, otherNamespaceHint);
    return result;
  });
}

/** Returns why a command may have found no jobs: another namespace has the queue, or none does. */
export async function whyEmpty(
  client: Client,
  queue: Queue,
  otherNamespaceHint: string | null,
): Promise<string | null> {
  return otherNamespaceHint ?? ((await exists(client, queue).catch(() => true)) ? null : noQueue(queue));
}

/** A queue exists if it has any key or, as a queue without jobs may have none, its `time` stream. */
async function exists(client: Client, queue: Queue): Promise<boolean> {
  const layout = new Layout(queue.name);
  const { entries } = await client.getRange({ prefix: rootOf(layout) }, { limit: 1, keysOnly: true });
  if (entries.length > 0 || (await isOrdered(client, queue))) return true;
  return (await client.stream(layout.time).info()) !== null;
}

/** Returns whether the queue has items, or has had an ordered worker. */
export async function isOrdered(client: Client, { name }: Queue): Promise<boolean> {
  const { folders, ordered } = new Layout(name);
  const { entries } = await client.getRange({ prefix: folders }, { limit: 1, keysOnly: true });
  return entries.length > 0 || (await client.get(ordered)) !== null;
}

function noQueue({ name }: Queue): string {
  return `there is no queue ${JSON.stringify(name)}`;
}

export function jobNotFound(what: string, id: string, hint: string | null = null): CliError {
  return new CliError(
    "JOB_NOT_FOUND",
    EXIT.negative,
    hinted(`the queue has no ${what} ${JSON.stringify(id)}`, hint),
  );
}

/** Prints a hint if the queue is paused, since the counts alone do not explain why jobs wait. */
export async function hintAtPause(
  context: Context,
  { json, namespace }: QueuesArguments,
  client: Client,
  { name }: Queue,
): Promise<void> {
  // With --json, an error may follow, and must then be the only thing on standard error.
  if (json) return;
  if ((await client.get(new Layout(name).paused).catch(() => null)) === null) return;
  const words = [name, ...(namespace === undefined ? [] : ["--namespace", namespace])]
    .map(shellWord)
    .join(" ");
  sayHint(context, `the queue ${JSON.stringify(name)} is paused; to end that: raftkv queue resume ${words}`);
}
