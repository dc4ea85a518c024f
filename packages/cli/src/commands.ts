import type { Argv } from "yargs";
import type { Chosen, Heading } from "@raftkv/base/command";
import { syntaxOf } from "./input/parsing/syntax.js";
import { oneOf } from "./input/parsing/usage-errors.js";

/** Registers a command with the parser. */
export type Build = (parser: Argv, chosen: Chosen, heading: Heading) => Argv;

export interface Command extends Heading {
  /** Whether the command has subcommands. A group's `Build` function registers only the subcommands. */
  readonly isGroup: boolean;
  readonly load: () => Promise<{ readonly register: Build }>;
}

function group(usage: string, describe: string, load: Command["load"]): Command {
  return { usage, describe, isGroup: true, load };
}

function single(usage: string, describe: string, load: Command["load"]): Command {
  return { usage, describe, isGroup: false, load };
}

/** The top-level commands. Each module is loaded only when its command is used. */
export const COMMANDS: Readonly<Record<string, Command>> = {
  cluster: group("cluster", "start, stop and test a local cluster", () => import("./commands/cluster.js")),
  node: group("node", "run one node", () => import("./commands/node.js")),
  kv: group("kv", "read, write and watch keys, and run transactions", () => import("./commands/kv.js")),
  config: group(
    "config",
    "release settings from a file, and pass them to programs",
    () => import("./commands/config.js"),
  ),
  stream: group("stream", "append, read and follow streams of records", () => import("./commands/stream.js")),
  queue: group(
    "queue",
    "inspect work queues, and add, retry and purge jobs",
    () => import("./commands/queue.js"),
  ),
  lease: group(
    "lease",
    "manage leases, whose keys are deleted when they expire",
    () => import("./commands/lease.js"),
  ),
  quota: group("quota", "limit what a user or a key prefix may take", () => import("./commands/quota.js")),
  lock: single("lock <name>", "run a command while holding a lock", () => import("./commands/lock.js")),
  elect: single(
    "elect <name> [value]",
    "campaign in a leader election, or observe it",
    () => import("./commands/elect.js"),
  ),
  register: single(
    "register <key> <value>",
    "keep a key present while a program is alive",
    () => import("./commands/register.js"),
  ),
  setup: single(
    "setup",
    "write the settings and certificates of a cluster",
    () => import("./commands/setup.js"),
  ),
  member: group(
    "member",
    "list, add, promote, update and remove members",
    () => import("./commands/member.js"),
  ),
  leader: group("leader", "transfer Raft leadership", () => import("./commands/leader.js")),
  auth: group("auth", "turn authentication on and off", () => import("./commands/auth/auth.js")),
  user: group(
    "user",
    "manage users, their passwords and their roles",
    () => import("./commands/auth/user.js"),
  ),
  role: group("role", "manage roles and their permissions", () => import("./commands/auth/role.js")),
  routes: group("routes", "show which Raft group holds each key range", () => import("./commands/routes.js")),
  export: single(
    "export [key] [end]",
    "export keys and streams as JSON lines, at one revision",
    () => import("./commands/export.js"),
  ),
  import: single(
    "import [file]",
    "import an export, or copy an etcd cluster",
    () => import("./commands/import.js"),
  ),
  status: single(
    "status",
    "show each node's role, term, log position and hash",
    () => import("./commands/status.js"),
  ),
  health: single(
    "health",
    "check that every node is healthy and ready",
    () => import("./commands/health.js"),
  ),
  top: single(
    "top",
    "show live throughput, latency and lag for each node",
    () => import("./commands/top.js"),
  ),
  bench: single(
    "bench",
    "measure the cluster, and check that it loses no write",
    () => import("./commands/bench.js"),
  ),
  chaos: single(
    "chaos",
    "kill, pause and partition a scratch cluster, under a load or your program",
    () => import("./commands/chaos.js"),
  ),
  admin: group("admin", "run maintenance and disaster recovery tasks", () => import("./commands/admin.js")),
  snapshot: group("snapshot", "save, inspect and restore backups", () => import("./commands/snapshot.js")),
  backup: group(
    "backup",
    "list, search, verify and restore the continuous backup",
    () => import("./commands/backup.js"),
  ),
  recover: single(
    "recover",
    "make a new cluster from a survivor after the majority is lost",
    () => import("./commands/recover.js"),
  ),
  wal: group("wal", "inspect a node's write-ahead log", () => import("./commands/wal.js")),
};

/** Returns a function that declares all commands. Only the module of `wanted` is loaded, to keep startup fast. */
export async function loadCommands(wanted: string, chosen: Chosen): Promise<(parser: Argv) => Argv> {
  const loaded = Object.hasOwn(COMMANDS, wanted) ? await COMMANDS[wanted]?.load() : undefined;
  return (parser) => {
    for (const [name, heading] of Object.entries(COMMANDS)) {
      const build = name === wanted ? loaded?.register : undefined;
      const { describe, isGroup, usage } = heading;
      // The other commands are only listed. A single command registers itself, and a group only its subcommands.
      if (build === undefined) parser.command(usage, describe, (command) => command);
      else if (!isGroup) build(parser, chosen, heading);
      else
        parser.command(
          usage,
          describe,
          withSubcommands(name, (command) => build(command, chosen, heading)),
        );
    }
    return parser;
  };
}

/** Makes a group refuse a line that names none of its subcommands, and list them. */
function withSubcommands(name: string, define: (parser: Argv) => Argv): (parser: Argv) => Argv {
  const names = oneOf([...syntaxOf(define).commands.keys()]);
  return (parser) => define(parser).demandCommand(1, `${name} needs a command: ${names}`);
}
