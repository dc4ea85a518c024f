import type { Client, Range } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import type { Author, KeyRange } from "@raftkv/protocol";
import type { Examiner } from "../../ledger/examiner.js";
import type { Step } from "../../ledger/ledger.js";
import { timeOf } from "../../ledger/stamps.js";
import type { Stamped } from "../../ledger/stamps.js";
import type { Stage } from "../workload.js";
import type { Claims } from "./claims.js";

export const PREFIX = "past/";
/** An undo must skip this key, because it looks like part of a queue in a namespace (F15). */
export const QUEUE_KEY = `${PREFIX}queues/q/v1/job/1`;
/** An answer names at most ten keys, so it names all of these. They are ascending. */
export const KEYS = Array.from({ length: 9 }, (_, at) => `${PREFIX}${at}`).concat(QUEUE_KEY);

export interface Scene extends Stage {
  readonly examiner: Examiner;
  readonly claims: Claims;
}

/** Who sends a request. */
export interface Person {
  readonly name: string;
  readonly user: string | null;
}

export interface Actor extends Person {
  readonly client: Client;
  readonly random: Random;
}

/** Returns the user whose view hides the other authors, or null if it hides none. */
export function viewerOf({ user }: Person): string | null {
  return user === "root" ? null : user;
}

export function textOf(key: Uint8Array | string): string {
  return Buffer.from(key).toString();
}

/** Draws a key or a range, in the client's form and in the model's. */
export function drawKeys(random: Random): {
  readonly keys: string | Range<string>;
  readonly range: KeyRange;
} {
  const between = (start: string, end: string): KeyRange => ({
    start: Buffer.from(start),
    end: Buffer.from(end),
  });
  const [start, end] = random.shuffled(KEYS).slice(0, 2).sort() as [string, string];
  return random.pick([
    { keys: start, range: between(start, `${start}\0`) },
    { keys: { start, end }, range: between(start, end) },
    { keys: { prefix: PREFIX }, range: between(PREFIX, "past0") },
  ]);
}

/** Draws a revision that changed this workload's keys, and mostly a recent one. */
export function drawChange({ ledger }: Scene, random: Random): Stamped | undefined {
  const own = [...ledger.stamps.byRevision.values()].filter(({ step }) =>
    step.changes.some(({ key }) => textOf(key).startsWith(PREFIX)),
  );
  return own.at(-Math.floor(random.magnitude(1, random.pick([4, 16, 128])))) ?? own[0];
}

/** Draws a time, which is often that of a change or just beside it. */
export function drawTime(scene: Scene, random: Random): Date {
  const change = drawChange(scene, random);
  const changedMs = change !== undefined && random.chance(0.7) ? timeOf(change) : null;
  return new Date(
    changedMs === null ? Date.now() + 100 - random.magnitude(10, 20_000) : changedMs + random.between(-1, 1),
  );
}

/** Returns the states in which the cluster may have served a request that was sent when the clients knew `from`. */
export function statesSince({ ledger }: Scene, from: Step): Step[] {
  return ledger.steps.slice(from.index);
}

export const AUTHORS = ["ann", "bob", "shop", "laptop", "bob@laptop", "etcd", "root", "nobody", "10.0.0.1"];

export function isBy(author: Author | null, by: string | undefined): boolean {
  if (author === null || author.kind === "hidden") return by === undefined;
  const person =
    author.user === null && author.client?.startsWith("raftkv-cli ") === true ? author.client.slice(11) : "";
  const names = [author.user, author.address, author.client, person, person.split("@")[0]];
  return author.kind === "client" && (by === undefined || names.includes(by));
}
