import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client, Lease, RaftKvError } from "@raftkv/client";
import { visible } from "@raftkv/node/visible-text";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode, Heading } from "@raftkv/base/command";
import { untilSignalled } from "@raftkv/launcher";
import { EXIT, formatDuration, usageError } from "@raftkv/base/command";
import {
  DiskBudget,
  KEYS_PER_CALLER,
  Meter,
  REQUESTS_PER_PUT,
  Registers,
  Violation,
  runLoad,
} from "@raftkv/chaos/load";
import type { Figures, Load, Register } from "@raftkv/chaos/load";
import { withClient } from "../connect/cluster-request.js";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { findEndpoints } from "../connect/endpoints.js";
import { latestLogin } from "../connect/login.js";
import { readNodeRows } from "../connect/node-table.js";
import { findTls } from "../connect/tls-options.js";
import { textArgument } from "../input/byte-text.js";
import { parseDuration } from "../input/duration.js";
import { wholeNumber } from "../input/numbers.js";
import { endpointOptions, jsonOption, optionWithDefault, timeoutOption } from "../input/shared-options.js";
import { say, sayJson } from "../output/output.js";
import { shownCount, shownSize } from "../top/view.js";

const SECOND_MS = 1_000;
const CALLERS_MAX = 4_096;
const IN_FLIGHT_BYTES_MAX = 256 * 1024 * 1024;
/** The keys outlive a killed bench by this long. Unlike a key's own TTL, a lease does not age while the cluster is down. */
const LEASE_SECONDS = 15;
/** A put can be sent again only within its session, so this time must cover the restart of a machine. */
const SESSION_TTL_MS = 900_000;
/** The store keeps about this much for each version, beside its key and value. */
const VERSION_BYTES = 32;
const EXITS = { passed: EXIT.done, failed: EXIT.negative, incomplete: EXIT.unavailable } as const;

type BenchArguments = ClusterOptions &
  Readonly<Record<"time" | "callers" | "valueSize" | "rate" | "prefix", string>>;
type Plan = Load & { readonly prefix: string; readonly count: number; readonly valueBytes: number };

async function planOf(argv: BenchArguments): Promise<Plan> {
  const { toByteCount } = await import("@raftkv/client/internal");
  const callers = wholeNumber("--callers", argv.callers, 1);
  const valueBytes = toByteCount("--value-size", argv.valueSize);
  if (callers > CALLERS_MAX) throw usageError(`--callers is ${callers}, but must be at most ${CALLERS_MAX}`);
  if (callers * valueBytes > IN_FLIGHT_BYTES_MAX)
    throw usageError(`--callers times --value-size must be at most ${shownSize(IN_FLIGHT_BYTES_MAX)}`);
  // An undelete recognizes the keys by this form (`BENCH_KEY` in the client).
  const prefix = `${textArgument("--prefix", argv.prefix)}bench-${randomBytes(6).toString("hex")}/`;
  return {
    callers,
    valueBytes,
    prefix,
    count: callers * KEYS_PER_CALLER,
    putBytes: Buffer.byteLength(prefix) + valueBytes + VERSION_BYTES,
    rate: wholeNumber("--rate", argv.rate),
    timeMs: parseDuration("--time", argv.time),
    timeoutMs: parseDuration("--timeout", argv.timeout),
  };
}

function planText({ count, prefix, putBytes, rate, timeMs }: Plan): string {
  const puts = Math.ceil((rate * timeMs) / SECOND_MS / REQUESTS_PER_PUT);
  const history =
    rate === 0
      ? `Each put adds about ${shownSize(putBytes)}`
      : `That adds up to ${shownSize(puts * putBytes)}`;
  return `Putting and getting ${count} temporary keys under ${visible(prefix)} for ${formatDuration(timeMs)}.\n${history} of history to each member.\n`;
}

function lineOf(cells: readonly string[], leader: string): string {
  return `${cells.map((cell, at) => cell.padStart(at === 0 ? 6 : 10)).join(" ")}  ${leader}`.trimEnd();
}

function cellsOf({ gets, puts, requestsPerSecond }: Figures): string[] {
  const latencies = [puts.p50Ms, puts.p99Ms, gets.p50Ms, gets.p99Ms];
  return [
    shownCount(requestsPerSecond),
    ...latencies.map((ms) => (ms === null ? "-" : `${ms.toFixed(1)} ms`)),
  ];
}

/** Failures are ignored, because outages are expected and the load reports those that last. */
async function everySecond(signal: AbortSignal, act: () => Promise<unknown>): Promise<void> {
  while (await sleep(SECOND_MS, true, { signal }).catch(() => false)) await act().catch(() => undefined);
}

/** Follows the leader and the disks, and keeps the lease, until `signal` fires. */
async function watchCluster(
  context: Context,
  argv: BenchArguments,
  client: Client,
  granted: Lease,
  signal: AbortSignal,
) {
  const seen = { leader: null as string | null, budget: new DiskBudget() };
  let endpoints = findEndpoints(argv.endpoints, context.env, context.cwd);
  let lease = granted;
  const findLeader = async (): Promise<void> => {
    const members = await client.members.list();
    seen.leader = members.find(({ leader }) => leader)?.name ?? seen.leader;
  };
  const askDisks = async () => {
    const question = {
      timeoutMs: 2 * SECOND_MS,
      tls: findTls(argv, context),
      login: await latestLogin(argv, context),
    };
    const rows = await readNodeRows(endpoints, question);
    // The members' own addresses are remembered, because the given node may be the one that is killed.
    const found = rows.filter(
      ({ endpoint, reachable, route }) =>
        reachable && route.member === undefined && !endpoints.some(({ address }) => address === endpoint),
    );
    endpoints = [
      ...endpoints,
      ...found.map(({ endpoint, name }) => ({ address: endpoint, name, isWanted: false })),
    ];
    return rows.flatMap(({ status }) => status ?? []);
  };
  // The client gives a lease up during a long outage, although the cluster keeps it.
  const keepLease = async (): Promise<void> => {
    if (lease.signal.aborted) lease = await client.attachLease(lease.id, { onLost: () => undefined });
  };
  const duties = [findLeader, () => seen.budget.refresh(askDisks), keepLease];
  await Promise.all(duties.map((duty) => duty()));
  for (const duty of duties) void everySecond(signal, duty);
  return seen;
}

/** Returns a function that ends the lines. It adds the last one if the load has ended just before the timer. */
function sayEachSecond(
  context: Context,
  json: boolean,
  meter: Meter,
  seen: { readonly leader: string | null },
): () => void {
  const fromMs = performance.now();
  let shownLeader = seen.leader;
  if (!json)
    say(context, lineOf(["TIME", "REQUESTS/S", "PUT P50", "PUT P99", "GET P50", "GET P99"], "LEADER"));
  let second = 0;
  const tick = (): void => {
    const elapsed = Math.round((performance.now() - fromMs) / SECOND_MS);
    if (elapsed === second) return;
    second = elapsed;
    const figures = meter.takeLatest();
    const { leader } = seen;
    const change = leader === shownLeader ? "" : ` (was ${shownLeader})`;
    shownLeader = leader;
    if (json) sayJson(context, { second, ...figures, leader });
    else
      say(
        context,
        lineOf(
          [`${second}s`, ...cellsOf(figures)],
          figures.requestsPerSecond === 0 && change === "" ? "-" : `${leader}${change}`,
        ),
      );
  };
  const timer = setInterval(tick, SECOND_MS);
  return () => {
    clearInterval(timer);
    tick();
  };
}

function sayVerdict(
  context: Context,
  json: boolean,
  totals: ReturnType<Meter["totals"]> & { historyBytes: number; prefix: string },
  failure: Error | null,
): ExitCode {
  const verdict = failure === null ? "passed" : failure instanceof Violation ? "failed" : "incomplete";
  const { gets, historyBytes, longestPauseMs, puts } = totals;
  if (json) sayJson(context, { verdict, reason: failure?.message ?? null, ...totals });
  else {
    say(context, lineOf(["total", ...cellsOf(totals)], ""));
    say(
      context,
      `\n${shownCount(puts.count)} puts and ${shownCount(gets.count)} gets added about ${shownSize(historyBytes)} of history.`,
    );
    say(context, `The longest pause was ${formatDuration(longestPauseMs)}.`);
    const reason =
      failure?.message ?? "every acknowledged write was applied exactly once, and no read was stale";
    say(context, `${verdict.toUpperCase()}: ${visible(reason)}`);
  }
  return EXITS[verdict];
}

async function measure(
  context: Context,
  argv: BenchArguments,
  plan: Plan,
  client: Client,
  signal: AbortSignal,
): Promise<ExitCode> {
  const lease = await client.lease({ ttlSeconds: LEASE_SECONDS, onLost: () => undefined });
  const finished = new AbortController();
  let { timeoutMs } = plan;
  try {
    const registers = new Registers(client, { ...plan, lease: lease.id });
    const seen = await watchCluster(context, argv, client, lease, finished.signal);
    // A refusal of these first requests is an error of the command, and no verdict on the cluster.
    const first = registers.all[0] as Register;
    await Promise.all([client.get(plan.prefix), registers.put(first, timeoutMs)]).catch(
      (error: RaftKvError) => {
        if (error.code === "PERMISSION_DENIED")
          error.message += "; give a --prefix that you may read and write";
        throw error;
      },
    );
    if (!argv.json) context.err.write(planText(plan));
    const meter = new Meter();
    const { budget } = seen;
    const sayLastSecond = sayEachSecond(context, argv.json, meter, seen);
    const { failure, isAnswered, totals } = await runLoad(plan, { budget, meter, registers }, signal);
    sayLastSecond();
    if (!isAnswered) timeoutMs = SECOND_MS;
    return sayVerdict(
      context,
      argv.json,
      { ...totals, historyBytes: budget.spentBytes, prefix: plan.prefix },
      failure,
    );
  } finally {
    finished.abort();
    await client.revokeLease(lease.id, { timeoutMs }).catch(({ code }: RaftKvError) => {
      if (code !== "LEASE_NOT_FOUND")
        context.err.write(
          `warning: the keys under ${visible(plan.prefix)} are left to expire by themselves\n`,
        );
    });
  }
}

export function register(parser: Argv, chosen: Chosen, heading: Heading): Argv {
  return parser.command(
    heading.usage,
    heading.describe,
    (command) =>
      endpointOptions(command)
        .option("time", timeoutOption("10s", "how long to run"))
        .option("callers", optionWithDefault("how many requests may be under way at once", "16"))
        .option("value-size", optionWithDefault("the size of each value: 100, 4KiB", "256"))
        .option(
          "rate",
          optionWithDefault("requests a second, of which a tenth are puts; 0 for no limit", "1000"),
        )
        .option("prefix", optionWithDefault("where to create the temporary folder of keys", ""))
        .option(
          "timeout",
          timeoutOption("10s", "how long to wait for the cluster at the start and at the end"),
        )
        .option("json", jsonOption)
        .epilogue(
          "It exits with 1 if a write was lost or doubled or a read was stale, and with 3 if it could not finish.",
        )
        .example("$0 bench --time 30s", "meanwhile, kill or unplug any node")
        .example("$0 bench --rate 0 --callers 256", "as fast as one client can")
        .example("$0 bench --user ann --prefix team/", "as a user who may use only that prefix"),
    chosen.runs(async (context, argv) => {
      const plan = await planOf(argv);
      const run = (client: Client) =>
        untilSignalled((signal) => measure(context, argv, plan, client, signal));
      return withClient(context, argv, run, { sessionTtlMs: SESSION_TTL_MS });
    }),
  );
}
