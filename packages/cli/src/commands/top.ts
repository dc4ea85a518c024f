import { isatty } from "node:tty";
import { setTimeout as sleep } from "node:timers/promises";
import type { Argv } from "yargs";
import type { Chosen, Context, ExitCode, Heading } from "@raftkv/base/command";
import { CliError, EXIT } from "@raftkv/base/command";
import type { ClusterOptions } from "../connect/cluster-request.js";
import { parseDuration } from "../input/duration.js";
import { namedCluster } from "../connect/endpoints.js";
import { requireOneCluster } from "../connect/node-table.js";
import { say, sayJson } from "../output/output.js";
import { endWithReader } from "../output/reader-gone.js";
import { awaitNewPassword, latestLogin } from "../connect/login.js";
import { latestTls } from "../connect/tls-options.js";
import { clientFiguresOf, clientLines } from "../top/clients.js";
import { figuresOf } from "../top/figures.js";
import { Sampler } from "../top/sample.js";
import type { NodeSample } from "../top/sample.js";
import { Screen } from "../top/screen.js";
import { viewLines } from "../top/view.js";
import type { ViewSize } from "../top/view.js";
import { clusterOptions, flagOption, timeoutOption } from "../input/shared-options.js";
import { nodeAccess, unavailable } from "../connect/node-access.js";

interface TopOptions extends ClusterOptions {
  readonly interval: string;
  readonly once: boolean;
  readonly clients: boolean;
}

const UNLIMITED = { columns: Infinity, rows: Infinity };

type TakeSample = (signal?: AbortSignal) => Promise<readonly NodeSample[]>;

interface View<Figures> {
  readonly figuresOf: (before: readonly NodeSample[], now: readonly NodeSample[]) => Figures;
  readonly linesOf: (figures: Figures, size: ViewSize) => readonly string[];
}

/** Returns a function that samples the nodes. It picks up rotated certificates and passwords from their files. */
async function createSampler(context: Context, argv: TopOptions): Promise<TakeSample> {
  const { access, endpoints } = await nodeAccess(context, argv);
  let { login, tls } = access;
  const sampler = new Sampler(endpoints);
  let hasWorked = false;
  return async function take(signal) {
    tls = latestTls(argv, context, tls);

    try {
      const sample = await sampler.take({ ...access, tls, login }, argv.clients);
      hasWorked = true;
      return sample;
    } catch (error) {
      const isRefused = error instanceof CliError && error.code === "LOGIN_FAILED";
      // A password that has worked and is now refused may have been rotated, so the new one is awaited.
      if (!hasWorked || !isRefused || login === null) throw error;
      if (!(await awaitNewPassword(argv, context, login, signal))) throw error;
      login = await latestLogin(argv, context);
      return take(signal);
    }
  };
}

function run(context: Context, argv: TopOptions): Promise<ExitCode> {
  return argv.clients
    ? show(context, argv, { figuresOf: clientFiguresOf, linesOf: clientLines })
    : show(context, argv, { figuresOf, linesOf: viewLines });
}

async function show<Figures>(context: Context, argv: TopOptions, view: View<Figures>): Promise<ExitCode> {
  const intervalMs = parseDuration("--interval", argv.interval);
  const take = await createSampler(context, argv);
  if (context.out.isTTY === true && !argv.once && !argv.json)
    return showLive(context, { ...view, take }, intervalMs, namedCluster(argv, context.env));
  if (argv.json && !argv.once) endWithReader(context);
  let before = await takeAnsweredSample(take, context, argv);
  do {
    await sleep(intervalMs);
    const now = argv.once ? await takeAnsweredSample(take, context, argv) : await take();
    const figures = view.figuresOf(before, now);
    if (argv.json) sayJson(context, figures);
    else for (const line of view.linesOf(figures, UNLIMITED)) say(context, line);
    before = now;
  } while (argv.json && !argv.once);
  return EXIT.done;
}

/** Takes a sample that at least one node answered. @throws {CliError} UNAVAILABLE, MIXED_CLUSTERS, WRONG_CLUSTER. */
async function takeAnsweredSample(
  take: TakeSample,
  context: Context,
  argv: TopOptions,
): Promise<readonly NodeSample[]> {
  const sample = await take();
  requireOneCluster(
    sample.map(({ row }) => row),
    namedCluster(argv, context.env),
  );
  if (sample.some(({ row }) => row.reachable)) return sample;
  throw unavailable(context, argv, "no node answers");
}

/** Shows the live view until the user quits or a signal arrives. It keeps running while the cluster is down. */
async function showLive<Figures>(
  context: Context,
  view: View<Figures> & { readonly take: TakeSample },
  intervalMs: number,
  clusterId: string | null,
): Promise<ExitCode> {
  const quit = new AbortController();
  let latestFigures: Figures | null = null;
  const draw = (screen: Screen): void => {
    const { columns, rows } = screen.size;
    const footer = `every ${intervalMs} ms; q quits`.slice(0, columns);
    const lines =
      latestFigures === null
        ? ["asking the nodes …"]
        : view.linesOf(latestFigures, { columns, rows: rows - 1, hasStyles: true });
    const blankRows = Math.max(0, rows - 1 - lines.length);
    screen.draw([...lines, ...Array.from({ length: blankRows }, () => ""), footer]);
  };
  const screen = new Screen(context.out, isatty(0) ? process.stdin : null, {
    onQuit: () => quit.abort(),
    onResize: () => draw(screen),
  });
  try {
    draw(screen);
    let before: readonly NodeSample[] = [];
    while (!quit.signal.aborted) {
      const now = await unlessAborted(view.take(quit.signal), quit.signal);
      if (now === null) break;
      requireOneCluster(
        now.map(({ row }) => row),
        clusterId,
      );
      latestFigures = view.figuresOf(before, now);
      before = now;
      draw(screen);
      await sleep(intervalMs, null, { signal: quit.signal }).catch(() => null);
    }
  } finally {
    screen.close();
  }
  return EXIT.done;
}

/** Resolves with null if the signal aborts first. It leaves no listener behind, since a view may run for months. */
function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T | null> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => resolve(null);
    signal.addEventListener("abort", onAbort);
    work.finally(() => signal.removeEventListener("abort", onAbort)).then(resolve, reject);
  });
}

export function register(parser: Argv, chosen: Chosen, heading: Heading): Argv {
  return parser.command(
    heading.usage,
    heading.describe,
    (command) =>
      clusterOptions(command)
        .option("timeout", timeoutOption("1s", "how long to wait for each node"))
        .option("interval", timeoutOption("1s", "the refresh interval"))
        .option("once", flagOption("print one interval's figures and exit (the default in a pipe)"))
        .option(
          "clients",
          flagOption("show which clients make the load, and who holds what, instead of the members"),
        )
        .epilogue(
          "Press q or Ctrl-C to quit. Rates and latencies cover the last interval. Lag is in log entries, as " +
            "reported by the leader. --json prints one object per interval.",
        )
        .example("$0 top", "a live view of every member")
        .example("$0 top --clients", "the busiest clients, and the largest holders")
        .example("$0 top --once --interval 5s", "averages over five seconds, printed once")
        .example("$0 top --json | jq .writesPerSecond", "one number per second"),
    chosen.runs(run),
  );
}
