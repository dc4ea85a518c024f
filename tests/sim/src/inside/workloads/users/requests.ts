// The requests of the restricted users, each with the permissions that docs/users.md requires for it.
import { RaftKvError, append, compare, del, get, increment, put, txn } from "@raftkv/client";
import type { Client, Operation, OperationResult, Txn } from "@raftkv/client";
import type { Random } from "@raftkv/kit";
import { PREFIX, SLOTS, drawRange, drawSpan, keyAt, keySpan } from "./model.js";
import type { Need, Span } from "./model.js";
import type { Probe, Request } from "./oracle.js";

/** Ranges are deleted only in the slots below this one, so the other slots can hold streams and the keys of leases. */
const KEPT_SLOT = 2;

/** A key in the range after a slot's own key. */
export interface InnerKey {
  readonly key: string;
  readonly cells: readonly number[];
}

export function drawInnerKey(random: Random, name: string): InnerKey {
  const slot = random.between(KEPT_SLOT, SLOTS - 1);
  return { key: `${keyAt(slot)}/${name}`, cells: [2 * slot + 1] };
}

/** A request that can be sent by itself or as an operation of a transaction. */
interface Part {
  readonly what: string;
  readonly need: Need;
  operation(value: string): Operation | Txn;
  readonly send: (client: Client, probe: Probe) => Promise<unknown>;
}

function drawPut(random: Random): Part {
  const { cells, keys } = keySpan(random.below(SLOTS));
  const previous = random.chance(0.3);
  return {
    what: `put ${keys}${previous ? " with previous" : ""}`,
    need: { write: cells, read: previous ? cells : [] },
    operation: (value) => put(keys, value, { previous }),
    send: async (client, { saw, value }) => saw((await client.put(keys, value, { previous })).previous),
  };
}

function drawGet(random: Random, consistency?: "serializable"): Part {
  const { cells, keys, name } = drawSpan(random);
  const options = consistency === undefined ? {} : { consistency };
  const isCount = random.chance(0.2);
  return {
    what: `${isCount ? "count or get" : "get"} ${name}`,
    need: { read: cells },
    operation: () => get(keys),
    async send(client, { saw }) {
      if (typeof keys === "string") saw(await client.get(keys, options));
      else if (isCount) await client.count(keys, options);
      else for (const entry of (await client.getRange(keys, options)).entries) saw(entry);
    },
  };
}

function drawDelete(random: Random): Part {
  const { cells, keys, name } = random.pick([keySpan(random.below(SLOTS)), drawRange(random, KEPT_SLOT)]);
  const previous = random.chance(0.4);
  return {
    what: `delete ${name}${previous ? " with previous" : ""}`,
    need: { write: cells, read: previous ? cells : [] },
    operation: () => del(keys, { previous }),
    send: (client) => client.delete(keys, { previous }),
  };
}

function drawIncrement(random: Random): Part {
  const { cells, key } = drawInnerKey(random, "counter");
  return {
    what: `increment ${key}`,
    need: { write: cells, read: cells },
    operation: () => increment(key),
    send: (client) => client.increment(key),
  };
}

function drawAppend(random: Random): Part {
  const { cells, key } = drawInnerKey(random, "stream");
  return {
    what: `append to ${key}`,
    need: { append: cells },
    operation: () => append(key, [{ body: "" }]),
    send: (client) => client.stream(key).append([{ body: "" }]),
  };
}

/** Each branch has at most one operation, so that no transaction changes a key twice. */
function drawTxn(random: Random): Part {
  const compared = random.chance(0.6) ? [drawSpan(random)] : [];
  const [then, otherwise] = [[drawPart(random)], random.chance(0.6) ? [drawPart(random)] : []];
  const parts = [...then, ...otherwise];
  const build = (start: Txn, value: string): Txn =>
    start
      .if(...compared.map(({ keys }) => compare(keys).version.equals(0)))
      .then(...then.map((part) => part.operation(value)))
      .else(...otherwise.map((part) => part.operation(value)));
  return {
    what: `txn(if ${compared[0]?.name} then ${then[0]?.what} else ${otherwise[0]?.what})`,
    need: {
      read: [...compared.flatMap(({ cells }) => cells), ...parts.flatMap(({ need }) => need.read ?? [])],
      write: parts.flatMap(({ need }) => need.write ?? []),
      append: parts.flatMap(({ need }) => need.append ?? []),
    },
    operation: (value) => build(txn(), value),
    async send(client, { saw, value }) {
      const { results } = await build(client.txn(), value).commit();
      results.forEach((result: OperationResult) => saw(result.kind === "get" ? result.kv : null));
    },
  };
}

const DRAWS = [
  drawPut,
  drawPut,
  drawPut,
  drawGet,
  drawGet,
  drawGet,
  drawDelete,
  drawIncrement,
  drawAppend,
  drawAppend,
  drawTxn,
  drawTxn,
];

function drawPart(random: Random): Part {
  return random.pick(DRAWS)(random);
}

export function drawWrite(client: Client, random: Random): Request {
  return requestOf(client, drawPut(random));
}

export function drawRequest(client: Client, random: Random): Request {
  if (random.chance(0.7)) return requestOf(client, drawPart(random));
  if (random.chance(0.3)) return { ...requestOf(client, drawGet(random, "serializable")), stale: "verdict" };
  const { cells, key } = drawInnerKey(random, "stream");
  return random.pick<Request>([
    { what: `info of ${key}`, need: { read: cells }, send: () => client.stream(key).info() },
    { what: `clear the fence of ${key}`, need: { write: cells }, send: () => client.stream(key).fence(null) },
    { what: `touch ${key}`, need: { write: cells }, send: () => client.touch(key, { ttlSeconds: 1 }) },
    { what: `time to live of ${key}`, need: { read: cells }, send: () => client.timeToLive(key) },
    { what: "list streams", need: {}, send: (probe) => listStreams(client, probe) },
    { what: "list leases", need: {}, send: () => client.leases() },
    { what: "list users", need: { root: true }, send: () => client.auth.users() },
    { what: "list clients", need: { root: true }, send: () => client.clients() },
    { what: "count folders", need: { root: true }, send: () => client.usage(PREFIX, { exact: true }) },
    { what: "show root", need: { root: true }, send: () => client.auth.user("root") },
    { what: "change a role", need: { root: true }, send: () => changeMissingRole(client) },
  ]);
}

function requestOf(client: Client, { need, send, what }: Part): Request {
  return { what, need, send: (probe) => send(client, probe) };
}

async function listStreams(client: Client, { revealed }: Probe): Promise<void> {
  for await (const { name } of client.streams({ prefix: PREFIX }))
    revealed({ read: [2 * Number(name[PREFIX.length]) + 1] });
}

/** Only root may learn that the role does not exist. */
async function changeMissingRole({ auth }: Client): Promise<void> {
  await auth.deleteRole("missing").catch((error: unknown) => {
    if (!(error instanceof RaftKvError) || error.code !== "ROLE_NOT_FOUND") throw error;
  });
}

/** The watch runs until `signal` aborts. */
export function watchOf(
  client: Client,
  { cells, keys, name }: Span,
  fromRevision: number,
  signal: AbortSignal,
): Request {
  return {
    what: `watch ${name} from revision ${fromRevision}`,
    need: { read: cells },
    stale: "acceptance",
    async send({ saw }) {
      try {
        for await (const { kv } of client.watch(keys, { fromRevision, signal })) saw(kv);
      } catch (error) {
        if (error !== signal.reason) throw error;
      }
    },
  };
}

/** Draws a request about a lease whose keys lie in `cells` (A4). */
export function drawLeaseRequest(
  client: Client,
  random: Random,
  lease: number,
  cells: readonly number[],
): Request {
  const renew = async (): Promise<void> => (await client.attachLease(lease)).stop();
  return random.pick<Request>([
    { what: `renew lease ${lease}`, need: { write: cells }, send: renew },
    { what: `renew lease ${lease}`, need: { write: cells }, send: renew },
    { what: `show lease ${lease}`, need: { read: cells }, send: () => client.leaseStatus(lease) },
    { what: `revoke lease ${lease}`, need: { write: cells }, send: () => client.revokeLease(lease) },
  ]);
}

export function attachment(
  client: Client,
  inner: InnerKey,
  lease: number,
  cells: readonly number[],
): Request {
  return {
    what: `attach ${inner.key} to lease ${lease}`,
    need: { write: [...cells, ...inner.cells] },
    send: ({ value }) => client.put(inner.key, value, { lease }),
  };
}
