// This file writes and reads the features of log format 6: streams, consumers, expiring keys, users and etcd leases.
import type { Client } from "@raftkv/client";
import { PATIENCE_MS, until } from "@raftkv/kit";
import { ROOT_LOGIN, codeOf } from "../asking.js";
import type { Build } from "../build.js";

/** The maximum TTL. The stream's retention is longer still, because the fixture keeps ageing in real time. */
const DECADE_SECONDS = 10 * 365 * 24 * 3600;
const BATCH_RECORDS = 5;
/** This etcd lease id is too large for a JavaScript number, so the store maps it to a handle. */
const LEASE_ID = "7587869753189430273";
const ANN = { user: "ann", password: "ann's first" } as const;
const ANNS_SECOND = "ann's second";

export const ORDERS = "shop/orders";
export const POSITION = "shop/position";

export interface Stream {
  /** A later build may report additional fields. */
  readonly info: Readonly<Record<string, unknown>>;
  readonly records: readonly string[];
}

/** The data that clients can see in addition to keys and leases, in a JSON-safe form. */
export interface StreamsAndUsers {
  readonly streams: readonly Stream[];
  /** Each expiring key's remaining time in milliseconds. */
  readonly expiring: Readonly<Record<string, number>>;
  readonly users: readonly string[];
  readonly roles: readonly string[];
  /** The lease id that etcd's API reports for the key `etcd/leased`. */
  readonly etcdLease: string | null;
}

async function askEtcd<Answer>(endpoint: string, path: string, request: object): Promise<Answer> {
  const response = await fetch(`http://${endpoint}/v3/${path}`, {
    method: "POST",
    body: JSON.stringify(request),
  });
  if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
  return (await response.json()) as Answer;
}

export async function writeBeforeCheckpoint(client: Client, endpoint: string): Promise<void> {
  const { auth } = client;
  await client.stream(ORDERS).create({ keepMs: 5 * DECADE_SECONDS * 1_000, keepBytes: "1GiB" });
  await client.stream("fenced").create({ requireFence: true, startSeq: 1_000 });
  await client.stream("fenced").fence("writer 1");
  await client.stream("empty").create({ keepRecords: 7 });
  for (const { user, password } of [ROOT_LOGIN, ANN]) await auth.addUser(user, password);
  await auth.addUser("by certificate", null);
  await auth.addRole("shop");
  await auth.allow("shop", "readwrite", { prefix: "shop/" });
  await auth.grant("root", "root");
  await auth.grant(ANN.user, "shop");
  await askEtcd(endpoint, "lease/grant", { ID: LEASE_ID, TTL: DECADE_SECONDS });
  await askEtcd(endpoint, "kv/put", { key: btoa("etcd/leased"), lease: LEASE_ID });
  await writeRound(client, 0);
}

export async function writeBehindCheckpoint(client: Client): Promise<void> {
  await client.auth.setPassword(ANN.user, ANNS_SECOND);
  await client.auth.allow("shop", "read", "turn");
  await writeRound(client, 1);
}

/** Appends four batches, lets a consumer take some records, and trims one batch. */
async function writeRound(client: Client, round: number): Promise<void> {
  const orders = client.stream(ORDERS);
  for (let batch = 0; batch < 4; batch += 1) {
    await orders.append(
      Array.from({ length: BATCH_RECORDS }, (_, at) => ({
        body: at === 0 ? Uint8Array.of(0, 0xff, batch) : `order ${round}.${batch}.${at}`,
        headers: at % 2 === 0 ? { type: "päid" } : {},
      })),
    );
  }
  await client.stream("fenced").append([{ body: `round ${round}` }], { fence: "writer 1" });
  await orders.consume(POSITION, () => undefined, { follow: false, end: { seq: 13 * (round + 1) } });
  await client.put(`expiring/${round}`, "for long", { ttlSeconds: DECADE_SECONDS - round });
  await client.increment("expiring/calls", { ttlSeconds: DECADE_SECONDS });
  await orders.trim(BATCH_RECORDS * (round + 1));
  // The leader deletes the trimmed batch asynchronously, which creates another revision.
  const chunks = { prefix: `${ORDERS}\0` };
  await until("the trimmed batch is deleted", async () => (await client.count(chunks)) === 3 * (round + 1));
}

/** Authentication must be off. */
export async function readStreamsAndUsers(client: Client, endpoint: string): Promise<StreamsAndUsers> {
  const hex = (bytes: unknown): string => Buffer.from((bytes ?? "") as Uint8Array).toString("hex");
  const users = (await client.auth.users()).map(({ name, roles }) => `${name}: ${roles.join()}`);
  const roles = (await client.auth.roles()).map(({ name, permissions }) => {
    const all = permissions.map(({ access, range }) => `${access} ${hex(range.start)} ${hex(range.end)}`);
    return `${name}: ${all.join()}`;
  });
  const found = await askEtcd<{ kvs?: { lease?: string }[] }>(endpoint, "kv/range", {
    key: btoa("etcd/leased"),
  });
  return { ...(await readStreams(client)), users, roles, etcdLease: found.kvs?.[0]?.lease ?? null };
}

/** Reads the data that an export also contains. */
export async function readStreams(client: Client): Promise<Pick<StreamsAndUsers, "streams" | "expiring">> {
  const streams: Stream[] = [];
  for await (const info of client.streams({ prefix: "" })) {
    const records: string[] = [];
    for await (const { body, headers, seq, timestampMs } of client.stream(info.name).read())
      records.push(`${seq} ${timestampMs} ${JSON.stringify(headers)} ${Buffer.from(body).toString("hex")}`);
    streams.push({ info: { ...info }, records });
  }
  const expiring: Record<string, number> = {};
  for await (const { key, remainingMs } of client.expiringKeys())
    expiring[Buffer.from(key).toString()] = remainingMs;
  return { streams, expiring };
}

/** Reads two keys with each login, and returns each error code or "no error". Authentication must be on. */
export async function tryLogins(build: Build, endpoint: string): Promise<Record<string, unknown>> {
  const { connect } = await build.load("@raftkv/client");
  const logins = { nobody: {}, root: ROOT_LOGIN, first: ANN, second: { ...ANN, password: ANNS_SECOND } };
  const outcomes: Record<string, unknown> = {};
  for (const [name, login] of Object.entries(logins)) {
    const connecting = connect({ endpoints: [endpoint], timeoutMs: PATIENCE_MS, ...login });
    for (const key of [POSITION, "turn"])
      outcomes[`${name} gets ${key}`] = await codeOf(connecting.then((client) => client.get(key)));
    await connecting.then((client) => client.close()).catch(() => undefined);
  }
  return outcomes;
}
