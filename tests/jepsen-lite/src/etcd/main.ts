// `npm run check etcd`: the same random requests go to etcd and to raftkv, one node of each, and the answers must be the same: first
// through our own client, then over gRPC. Exits 1 with the first that is not; 2 for a wrong option, 77 when etcd is not there.
import { parseArgs } from "node:util";
import { Random } from "@raftkv/kit";
import { etcdMissing } from "./etcd-processes.js";
import { Etcd } from "./etcd.js";
import { sameOverGrpc } from "./grpc-check.js";
import { Raftkv } from "./raftkv.js";
import { Requests } from "./requests.js";

const USAGE = "usage: npm run check etcd -- [--seed S] [--grpc-seed S] [--operations 2000] [--etcd PROGRAM]";
const SHOWN_MAX = 15;
const NAMESPACE = Uint8Array.of(0x61, 0xff);
/** A lease's keys, and all leases: etcd has them in no order. */
const UNORDERED = new Set(["keys", "leases"]);

const log = (line: string): void => void process.stdout.write(`${line}\n`);

/** @throws {TypeError | RangeError} an argument that is not in the usage. */
function readArguments(): {
  readonly seed: number;
  readonly operations: number;
  readonly grpcSeed: number;
  readonly program: string;
} {
  const {
    values: { etcd: program, ...values },
  } = parseArgs({
    options: {
      seed: { type: "string", default: String(1 + Math.floor(Math.random() * 999_999)) },
      operations: { type: "string", default: "2000" },
      "grpc-seed": { type: "string" },
      etcd: { type: "string", default: "etcd" },
    },
  });
  for (const [name, value] of Object.entries(values))
    if (!/^\d{1,6}$/.test(value)) throw new RangeError(`--${name} is "${value}", but must be a whole number`);
  const grpcSeed = Number(values["grpc-seed"] ?? values.seed);
  return { seed: Number(values.seed), grpcSeed, operations: Number(values.operations), program };
}

/** Whether raftkv says the same as etcd; null: it says nothing of that. */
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

/** Keys and values as text. */
function readable(value: object): string {
  const isBytes = (name: string): boolean => ["key", "range_end", "value"].includes(name);
  return JSON.stringify(value, (name, field: unknown) =>
    typeof field === "string" && isBytes(name) ? Buffer.from(field, "base64").toString("latin1") : field,
  );
}

/** Whether all answers were the same. */
async function check(etcd: Etcd, raftkv: Raftkv, { operations, seed }: ReturnType<typeof readArguments>) {
  const requests = new Requests(new Random(seed));
  const asked: string[] = [];
  let refused = 0;
  for (let at = 1; at <= operations; at += 1) {
    let request = requests.next();
    const found = await raftkv.answer(request);
    // With raftkv's number for it both have the same from then on.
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

async function run(settings: ReturnType<typeof readArguments>): Promise<boolean> {
  const { grpcSeed, operations, program, seed } = settings;
  log(
    `again: npm run check etcd -- --seed ${seed} --grpc-seed ${grpcSeed} --operations ${operations} --etcd ${program}`,
  );
  return (await sameByOwnClient(settings)) && sameOverGrpc({ ...settings, seed: grpcSeed }, log);
}

async function sameByOwnClient(settings: ReturnType<typeof readArguments>): Promise<boolean> {
  const etcd = await Etcd.start(settings.program);
  try {
    // Every other seed has all keys in a namespace, which must not show.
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

let settings: ReturnType<typeof readArguments> | null = null;
try {
  settings = readArguments();
} catch (error) {
  process.stderr.write(`error: ${(error as Error).message}\n${USAGE}\n`);
  process.exitCode = 2;
}
const missing = etcdMissing(settings?.program ?? "etcd");
if (settings !== null && missing !== null) {
  log(`skipped: ${missing}`);
  process.exitCode = 77;
} else if (settings !== null) process.exitCode = (await run(settings)) ? 0 : 1;
