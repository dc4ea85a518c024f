import { realpathSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { Argv } from "yargs";
import {
  DEFAULT_DIRECTORY,
  findCluster,
  findLeader,
  findPaused,
  findRunning,
  isPaused,
  isRunning,
  killNode,
  parseSignal,
  requireCluster,
  stopNodes,
} from "@raftkv/launcher";
import type { Chosen, Context, ExitCode } from "@raftkv/base/command";
import { CliError, EXIT } from "@raftkv/base/command";
import { callerOf } from "../connect/caller.js";
import { directoryArgument } from "../input/directory-argument.js";
import { parseDuration } from "../input/duration.js";
import { wholeNumber } from "../input/numbers.js";
import { say, sayJson, sayTable } from "../output/output.js";
import { bringBack, stoppedNodes } from "./cluster/start-node.js";
import { runCluster } from "./cluster/start.js";
import {
  directoryOption,
  flagOption,
  jsonOption,
  newDirectoryOption,
  optionWithDefault,
  requiredOperand,
  textOption,
  timeoutOption,
} from "../input/shared-options.js";

function resolveDirectory(context: Context, dir: string): string {
  return realPath(directoryArgument(context, "--dir", dir));
}

/** Resolves symbolic links, because a node process is recognized by the exact path of its data directory. */
function realPath(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    // The path may not exist yet, so resolve its parent. Other errors surface when the path is used.
    return dirname(path) === path ? path : join(realPath(dirname(path)), basename(path));
  }
}

/** Returns --dir if it was given, and otherwise the nearest cluster in the working directory or its parents. */
function findDirectory(context: Context, dir: string | undefined): string {
  if (dir !== undefined) return resolveDirectory(context, dir);
  return findCluster(context.cwd) ?? resolveDirectory(context, DEFAULT_DIRECTORY);
}

function optionalNumber(option: string, value: string | undefined): number | null {
  return value === undefined ? null : wholeNumber(option, value);
}

async function status(context: Context, directory: string, json: boolean): Promise<ExitCode> {
  const rows = requireCluster(directory).nodes.map((node) => {
    const running = isRunning(directory, node);
    const pid = running ? node.pid : null;
    return {
      name: node.name,
      pid,
      client: node.client,
      peer: node.peer,
      running,
      paused: isPaused(pid) || undefined,
    };
  });
  if (json) sayJson(context, rows);
  else {
    const heads = ["name", "pid", "client", "peer", "running"];
    await sayTable(
      context,
      heads,
      rows.map((row) => [row.name, row.pid, row.client, row.peer, row.paused ? "paused" : row.running]),
    );
  }
  return EXIT.done;
}

async function stop(context: Context, directory: string, limitMs: number, json: boolean): Promise<ExitCode> {
  requireCluster(directory);
  const result = await stopNodes(directory, limitMs, (names) =>
    context.err.write(`${names.join(", ")} did not stop within ${limitMs} ms: killing\n`),
  );
  if (json) sayJson(context, result);
  else if (result.stopped.length > 0) say(context, `stopped ${result.stopped.join(", ")}`);
  else if (result.left.length === 0) say(context, "nothing was running");
  if (result.left.length === 0) return EXIT.done;
  throw new CliError("STILL_RUNNING", EXIT.unavailable, `${result.left.join(", ")} could not be stopped`);
}

const NODE_ARGUMENT = requiredOperand("the node's name, such as n1");

export function register(parser: Argv, chosen: Chosen): Argv {
  return parser
    .usage("$0 cluster <command>\n\nManages a cluster of node processes on this machine.")
    .command(
      "start",
      "start a new cluster, or resume the one in --dir",
      (command) =>
        command
          .option("nodes", textOption("the number of nodes", "3"))
          .option("dir", newDirectoryOption)
          .option(
            "client-port",
            textOption("the port of n1; the other nodes count up from it, and 0 picks free ports", "7401"),
          )
          .option(
            "peer-port",
            textOption("the port of n1; the other nodes count up from it, and 0 picks free ports", "7501"),
          )
          .option("console", textOption("the nodes' web console: off, read-only or on", "on"))
          .option("console-hosts", textOption("further names under which browsers reach the nodes: NAME,…"))
          .option("detach", flagOption("run the nodes in the background"))
          .option(
            "timeout",
            timeoutOption("30s", "how long to wait for startup progress, or for nodes to stop"),
          )
          .option("json", jsonOption)
          .example("$0 cluster start", "three nodes in .raftkv; Ctrl-C stops them")
          .example("$0 cluster start --detach", "the same, in the background")
          .example(
            "FSM_SYNC_MODE=sync $0 cluster start",
            "sync the store as well as the log; the cluster remembers this",
          )
          .example(
            "$0 cluster start --nodes 5 --dir /tmp/five --client-port 7601 --peer-port 7701",
            "a second cluster",
          ),
      chosen.runs((context, argv) =>
        runCluster(context, {
          directory: resolveDirectory(context, argv.dir),
          wish: {
            nodes: optionalNumber("--nodes", argv.nodes),
            clientPort: optionalNumber("--client-port", argv.clientPort),
            peerPort: optionalNumber("--peer-port", argv.peerPort),
            settings: { console: argv.console, consoleHosts: argv.consoleHosts },
          },
          detach: argv.detach,
          json: argv.json,
          timeoutMs: parseDuration("--timeout", argv.timeout),
        }),
      ),
    )
    .command(
      "status",
      "show which nodes are running, with their pids and addresses",
      (command) =>
        command
          .option("dir", directoryOption)
          .option("json", jsonOption)
          .example(
            "$0 cluster status --json",
            "an array with each node's name, pid, client, peer and running",
          ),
      chosen.runs((context, argv) => status(context, findDirectory(context, argv.dir), argv.json)),
    )
    .command(
      "stop",
      "stop all nodes and wait for them to exit",
      (command) =>
        command
          .option("dir", directoryOption)
          .option("timeout", timeoutOption("30s", "how long to wait before killing a node"))
          .option("json", jsonOption)
          .example("$0 cluster stop", "keeps the data; `cluster start` resumes the cluster"),
      chosen.runs((context, argv) =>
        stop(context, findDirectory(context, argv.dir), parseDuration("--timeout", argv.timeout), argv.json),
      ),
    )
    .command(
      "kill <node>",
      "send a node, or all nodes, a signal",
      (command) =>
        command
          .positional("node", { ...NODE_ARGUMENT, describe: `${NODE_ARGUMENT.describe}, "leader" or "all"` })
          .option("signal", optionWithDefault("the signal to send", "SIGKILL"))
          .option("dir", directoryOption)
          .option("json", jsonOption)
          .example("$0 cluster kill leader", "simulate a crash, and wait for the process to exit")
          .example("$0 cluster kill all", "crash all nodes at once; `cluster start` brings them back")
          .example("$0 cluster kill n2 --signal SIGSTOP", "pause the node; SIGCONT resumes it"),
      chosen.runs(async (context, argv) => {
        const signal = parseSignal(argv.signal);
        const directory = findDirectory(context, argv.dir);
        let name = argv.node;
        if (name === "leader")
          name =
            (signal === "SIGCONT" ? findPaused(directory) : null) ??
            (await findLeader(directory, callerOf(context)));
        // All signals are sent before the first wait, so the nodes get them at once.
        const kills = (name === "all" ? findRunning(directory) : [name]).map(async (one) => ({
          name: one,
          pid: await killNode(directory, one, signal),
          signal,
        }));
        for (const kill of await Promise.allSettled(kills)) {
          if (kill.status === "rejected") continue;
          if (argv.json) sayJson(context, kill.value);
          else say(context, `sent ${signal} to ${kill.value.name}, pid ${kill.value.pid}`);
        }
        // The first failure is reported after the signals that were sent.
        await Promise.all(kills);
        return EXIT.done;
      }),
    )
    .command(
      "start-node <node>",
      "start a stopped node and wait until it listens",
      (command) =>
        command
          .positional("node", { ...NODE_ARGUMENT, describe: `${NODE_ARGUMENT.describe}, or "all"` })
          .option("dir", directoryOption)
          .option("timeout", timeoutOption("30s", "how long to wait for startup progress"))
          .option("json", jsonOption)
          .example("$0 cluster start-node n2", "after `cluster kill n2`"),
      chosen.runs(async (context, argv) => {
        const limitMs = parseDuration("--timeout", argv.timeout);
        const wanted = argv.node;
        const directory = findDirectory(context, argv.dir);
        const reader = argv.json ? "program" : "person";
        const failures: unknown[] = [];
        for (const name of wanted === "all" ? stoppedNodes(directory) : [wanted]) {
          // Failures are collected, so that one broken node does not keep the others down.
          const node = await bringBack(context, { directory, name, limitMs, reader }).catch(
            (error: unknown) => void failures.push(error),
          );
          if (node === undefined) continue;
          const { pid, client } = node;
          if (argv.json) sayJson(context, { name, pid, client });
          else say(context, `${name} listens on ${client}, pid ${pid}`);
        }
        if (failures.length > 0) throw failures[0];
        return EXIT.done;
      }),
    );
}
