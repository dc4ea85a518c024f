import type { Argv } from "yargs";
import type { Chosen, Heading } from "./base/context.js";

/** Registers a command with the parser. */
export type Build = (parser: Argv, chosen: Chosen, heading: Heading) => Argv;

export interface Command extends Heading {
  /** Whether the command has subcommands. A group's `Build` function registers only the subcommands. */
  readonly isGroup: boolean;
  readonly load: () => Promise<Build>;
}

function group(usage: string, describe: string, load: Command["load"]): Command {
  return { usage, describe, isGroup: true, load };
}

function single(usage: string, describe: string, load: Command["load"]): Command {
  return { usage, describe, isGroup: false, load };
}

/** The top-level commands. Each module is loaded only when its command is used. */
export const COMMANDS: Readonly<Record<string, Command>> = {
  cluster: group("cluster", "start, stop and test a local cluster", async () => {
    const { clusterCommands } = await import("./commands/cluster.js");
    return clusterCommands;
  }),
  node: group("node", "run one node", async () => {
    const { nodeCommands } = await import("./commands/node.js");
    return nodeCommands;
  }),
  kv: group("kv", "read, write and watch keys, and run transactions", async () => {
    const { kvCommands } = await import("./commands/kv.js");
    return kvCommands;
  }),
  stream: group("stream", "append, read and follow streams of records", async () => {
    const { streamCommands } = await import("./commands/stream.js");
    return streamCommands;
  }),
  queue: group("queue", "inspect work queues, and add, retry and purge jobs", async () => {
    const { queueCommands } = await import("./commands/queue.js");
    return queueCommands;
  }),
  lease: group("lease", "manage leases, whose keys are deleted when they expire", async () => {
    const { leaseCommands } = await import("./commands/lease.js");
    return leaseCommands;
  }),
  lock: single("lock <name>", "run a command while holding a lock", async () => {
    const { lockCommand } = await import("./commands/lock.js");
    return lockCommand;
  }),
  elect: single("elect <name> [value]", "campaign in a leader election, or observe it", async () => {
    const { electCommand } = await import("./commands/elect.js");
    return electCommand;
  }),
  setup: single("setup", "write the settings and certificates of a cluster", async () => {
    const { setupCommand } = await import("./commands/setup.js");
    return setupCommand;
  }),
  member: group("member", "list, add, promote, update and remove members", async () => {
    const { memberCommands } = await import("./commands/member.js");
    return memberCommands;
  }),
  leader: group("leader", "transfer Raft leadership", async () => {
    const { leaderCommands } = await import("./commands/leader.js");
    return leaderCommands;
  }),
  auth: group("auth", "turn authentication on and off", async () => {
    const { authCommands } = await import("./commands/auth/auth.js");
    return authCommands;
  }),
  user: group("user", "manage users, their passwords and their roles", async () => {
    const { userCommands } = await import("./commands/auth/user.js");
    return userCommands;
  }),
  role: group("role", "manage roles and their permissions", async () => {
    const { roleCommands } = await import("./commands/auth/role.js");
    return roleCommands;
  }),
  routes: group("routes", "show which Raft group holds each key range", async () => {
    const { routesCommands } = await import("./commands/routes.js");
    return routesCommands;
  }),
  export: single("export [key] [end]", "export keys and streams as JSON lines, at one revision", async () => {
    const { exportCommand } = await import("./commands/export.js");
    return exportCommand;
  }),
  import: single("import [file]", "import an export, or copy an etcd cluster", async () => {
    const { importCommand } = await import("./commands/import.js");
    return importCommand;
  }),
  status: single("status", "show each node's role, term, log position and hash", async () => {
    const { statusCommand } = await import("./commands/status.js");
    return statusCommand;
  }),
  health: single("health", "check that every node is healthy and ready", async () => {
    const { healthCommand } = await import("./commands/health.js");
    return healthCommand;
  }),
  top: single("top", "show live throughput, latency and lag for each node", async () => {
    const { topCommand } = await import("./commands/top.js");
    return topCommand;
  }),
  admin: group("admin", "run maintenance and disaster recovery tasks", async () => {
    const { adminCommands } = await import("./commands/admin.js");
    return adminCommands;
  }),
  snapshot: group("snapshot", "save, inspect and restore backups", async () => {
    const { snapshotCommands } = await import("./commands/snapshot.js");
    return snapshotCommands;
  }),
  wal: group("wal", "inspect a node's write-ahead log", async () => {
    const { walCommands } = await import("./commands/wal.js");
    return walCommands;
  }),
};

/** Loads the first command that appears in the arguments, or returns null if none does. */
export async function loadNamed(
  args: readonly string[],
): Promise<{ readonly name: string; readonly build: Build } | null> {
  const name = args.find((arg) => Object.hasOwn(COMMANDS, arg));
  const command = name === undefined ? undefined : COMMANDS[name];
  return name === undefined || command === undefined ? null : { name, build: await command.load() };
}
