import { put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { Random, until } from "@raftkv/kit";
import type { LossyScene } from "./lossy-links.js";

export interface CounterOptions {
  readonly increments: number;
  /** The number of concurrent clients. Each has its own session and one request in flight. */
  readonly clients: number;
  /** The number of times the leader is killed. */
  readonly kills: number;
  /** The fraction of responses that are lost. Each loss also closes the connection. */
  readonly lossRate: number;
  /** Determines which responses are lost and when leaders are killed, but not the timing of processes. */
  readonly seed: number;
  readonly log: (line: string) => void;
}

export interface CounterVerdict {
  /** The counter's final value. */
  readonly counted: number;
  readonly answersLost: number;
  /** The problems found. It is empty if every increment was applied once and got the matching response. */
  readonly wrong: readonly string[];
}

/** The response to an increment: its revision and the counter's previous value. */
interface Answer {
  readonly number: number;
  readonly revision: number;
  readonly before: number;
}

/**
 * Increments a counter while responses are lost and leaders are killed, which forces retries (F3). The counter is one
 * key's version, so a put that is applied twice is visible regardless of its value. Each increment also puts a unique
 * key, which must have been written once, at the revision given in the response.
 */
export async function countExactly(
  { links, nodes }: LossyScene,
  options: CounterOptions,
): Promise<CounterVerdict> {
  const { clients, increments, kills, log, lossRate, seed } = options;
  const random = new Random(seed);
  const losses = random.fork();
  const moments = Array.from({ length: kills }, () => random.below(increments)).sort((a, b) => a - b);
  let answersLost = 0;
  links.fate = () => {
    if (!losses.chance(lossRate)) return "deliver";
    answersLost += 1;
    return "cut";
  };
  const connected: Client[] = [];
  try {
    for (let i = 0; i < clients; i++) connected.push(await links.connect());
    const answers: Answer[] = [];
    const wrong: string[] = [];
    let issued = 0;
    const increment = async (client: Client): Promise<void> => {
      while (issued < increments && wrong.length === 0) {
        const number = issued++;
        try {
          answers.push(await incremented(client, number));
        } catch (error) {
          wrong.push(`increment ${number} failed: ${String(error)}`);
        }
      }
    };
    const nemesis = async (): Promise<void> => {
      for (const [i, moment] of moments.entries()) {
        const due = async () => (answers.length >= moment || wrong.length > 0 ? true : null);
        await until(`${moment} increments`, due, { limitMs: 240_000 });
        if (wrong.length > 0) return;
        await nodes.changeLeader();
        log(`kill ${i + 1}: behind ${moment} increments, ${answersLost} answers lost`);
      }
    };
    await Promise.all([...connected.map(increment), nemesis()]);
    links.fate = () => "deliver";
    const [reader] = connected;
    if (reader === undefined) throw new RangeError("there are no clients");
    const counted = (await reader.get("counter"))?.version ?? 0;
    if (counted !== increments) wrong.push(`the counter is ${counted}, not ${increments}`);
    wrong.push(...(await contradictions(reader, answers)));
    return { counted, answersLost, wrong };
  } finally {
    await Promise.all(connected.map((client) => client.close()));
  }
}

async function incremented(client: Client, number: number): Promise<Answer> {
  const { results, revision } = await client
    .txn()
    .then(put("counter", String(number), { previous: true }), put(`by/${number}`, String(number)))
    .commit();
  const [counter] = results;
  if (counter?.kind !== "put") throw new TypeError("the transaction's first operation is a put");
  return { number, revision, before: counter.previous?.version ?? 0 };
}

/** Checks that each increment was applied once, and that its response describes that application. */
async function contradictions(reader: Client, answers: readonly Answer[]): Promise<string[]> {
  const wrong: string[] = [];
  const inOrder = answers.toSorted((a, b) => a.revision - b.revision);
  for (const [before, answer] of inOrder.entries()) {
    if (answer.before === before) continue;
    wrong.push(
      `increment ${answer.number}, the one with ${before} before it, was told that it found ${answer.before}`,
    );
  }
  const found = new Map<string, { readonly version: number; readonly modRevision: number }>();
  for await (const kv of reader.range({ prefix: "by/" })) found.set(kv.key, kv);
  for (const { number, revision } of answers) {
    const own = found.get(`by/${number}`);
    if (own?.version === 1 && own.modRevision === revision) continue;
    wrong.push(
      `increment ${number} was answered with revision ${revision}, but was done ${own?.version} times, last at ${own?.modRevision}`,
    );
  }
  return wrong;
}
