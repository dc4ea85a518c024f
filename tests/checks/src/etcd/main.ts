import { Random, log, option, runProgram, skipped } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { etcdMissing } from "@raftkv/kit/harness/etcd-processes";
import { Etcd } from "./etcd.js";
import { sameOverGrpc } from "./grpc-check.js";
import { Raftkv } from "./raftkv.js";
import { Requests } from "./requests.js";

const SHOWN_MAX = 15;
const NAMESPACE = Uint8Array.of(0x61, 0xff);
/** etcd returns a lease's keys, and the list of leases, in no particular order. */
const UNORDERED = new Set(["keys", "leases"]);

const OPTIONS = {
  seed: option.seed(),
  grpcSeed: option.integer("the seed of the requests over gRPC (default: the same)", null, 0),
  operations: option.integer("requests in each half", 2_000, 0),
  etcd: option.text("the etcd program", "etcd"),
};
type Settings = Values<typeof OPTIONS>;

/** Returns whether the two answers match. A null in raftkv's answer matches anything. */
function agree(etcd: unknown, raftkv: unknown, name = ""): boolean {
  if (raftkv === null || etcd === raftkv) return true;
  if (typeof etcd !== "object" || typeof raftkv !== "object" || etcd === null) return false;
  const isOrdered = !UNORDERED.has(name);
  const [left, right] = isOrdered ? ([etcd, raftkv] as const) : ([sorted(etcd), sorted(raftkv)] as const);
  const names = Object.keys({ ...left, ...right });
  return names.every((field) => agree(Reflect.get(left, field), Reflect.get(right, field), field));
}

function sorted(items: object): object {
  return Object.values(items)
    .map((item) => JSON.stringify(item))
    .sort();
}

/** Returns JSON with the keys and values decoded from base64. */
function readable(value: object): string {
  const isBytes = (name: string): boolean => ["key", "range_end", "value"].includes(name);
  return JSON.stringify(value, (name, field: unknown) =>
    typeof field === "string" && isBytes(name) ? Buffer.from(field, "base64").toString("latin1") : field,
  );
}

/** Returns whether all answers were the same. */
async function check(etcd: Etcd, raftkv: Raftkv, { operations, seed }: Settings) {
  const requests = new Requests(new Random(seed));
  const asked: string[] = [];
  let refused = 0;
  for (let at = 1; at <= operations; at += 1) {
    let request = requests.next();
    const found = await raftkv.answer(request);
    // etcd is given the lease id that raftkv chose, so that later requests can use it on both.
    if (request.path === "lease/grant")
      request = { ...request, body: { ...request.body, ID: Number(found["ID"]) } };
    const expected = await etcd.answer(request);
    asked.push(`${at}: ${request.path} ${readable(request.body)}`);
    if (!agree(expected, found)) {
      log(`the last ${SHOWN_MAX} requests:`);
      for (const line of asked.slice(-SHOWN_MAX)) log(`  ${line}`);
      log(`  etcd:   ${readable(expected)}`);
      log(`  raftkv: ${readable(found)}`);
      return false;
    }
    if (expected.error === undefined) requests.done(request, Number(expected.revision ?? 0));
    else refused += 1;
  }
  log(`our own client: ${operations} requests, ${refused} of them refused: the answers were the same`);
  return true;
}

async function run(settings: Settings): Promise<boolean | number> {
  const { etcd: program, grpcSeed, operations, seed } = settings;
  const missing = etcdMissing(program);
  if (missing !== null) return skipped(missing);
  return (
    (await sameByOwnClient(settings)) && sameOverGrpc({ operations, program, seed: grpcSeed ?? seed }, log)
  );
}

async function sameByOwnClient(settings: Settings): Promise<boolean> {
  const etcd = await Etcd.start(settings.etcd);
  try {
    // With an even seed all keys are in a namespace, which must not change any answer.
    const raftkv = await Raftkv.start(settings.seed % 2 === 0 ? NAMESPACE : null);
    try {
      return await check(etcd, raftkv, settings);
    } finally {
      await raftkv.stop();
    }
  } finally {
    await etcd.stop();
  }
}

process.exitCode = await runProgram({
  name: "check etcd",
  about: `Sends the same random requests to one etcd member and one raftkv node, first through raftkv's own client and
then over gRPC. Stops at the first answer that differs. With an even seed, raftkv's client uses a namespace.`,
  options: OPTIONS,
  run,
});
