import type { Argv } from "yargs";
import type { Chosen, Context } from "./context.js";

/** A command's entry in the top-level help text. */
export interface Heading {
  /** The command's name and positional arguments, in yargs syntax. */
  readonly usage: string;
  readonly describe: string;
}

/** Registers a command with the parser. The command's handler stores its action in `chosen`. */
export type Build = (parser: Argv, context: Context, chosen: Chosen, heading: Heading) => Argv;

export interface Command extends Heading {
  /** For a group, the loaded function adds the subcommands. Otherwise it adds the command itself. */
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
  cluster: group("cluster", "start, stop and break a cluster on this machine", async () => {
    const { clusterCommands } = await import("./commands/cluster.js");
    return clusterCommands;
  }),
  node: group("node", "run one node in this process", async () => {
    const { nodeCommands } = await import("./commands/node.js");
    return nodeCommands;
  }),
  kv: group("kv", "put, get, delete, count up, list and watch keys; transactions", async () => {
    const { kvCommands } = await import("./commands/kv.js");
    return kvCommands;
  }),
  stream: group("stream", "append to streams of records, read and follow them", async () => {
    const { streamCommands } = await import("./commands/stream.js");
    return streamCommands;
  }),
  lease: group("lease", "leases, with which keys end", async () => {
    const { leaseCommands } = await import("./commands/lease.js");
    return leaseCommands;
  }),
  lock: single("lock <name>", "run the command behind -- while a lock is held", async () => {
    const { lockCommand } = await import("./commands/lock.js");
    return lockCommand;
  }),
  elect: single("elect <name> [value]", "lead, one at a time; or look who does", async () => {
    const { electCommand } = await import("./commands/elect.js");
    return electCommand;
  }),
  member: group("member", "the members: list, add, promote, update, remove", async () => {
    const { memberCommands } = await import("./commands/member.js");
    return memberCommands;
  }),
  leader: group("leader", "hand leadership over", async () => {
    const { leaderCommands } = await import("./commands/leader.js");
    return leaderCommands;
  }),
  auth: group("auth", "turn authentication on and off", async () => {
    const { authCommands } = await import("./commands/auth/auth.js");
    return authCommands;
  }),
  user: group("user", "users, their passwords and their roles", async () => {
    const { userCommands } = await import("./commands/auth/user.js");
    return userCommands;
  }),
  role: group("role", "roles, and which keys they may read and write", async () => {
    const { roleCommands } = await import("./commands/auth/role.js");
    return roleCommands;
  }),
  routes: group("routes", "which group holds which keys", async () => {
    const { routesCommands } = await import("./commands/routes.js");
    return routesCommands;
  }),
  export: single(
    "export [key] [end]",
    "write keys and values as JSON lines, all at one revision",
    async () => {
      const { exportCommand } = await import("./commands/export.js");
      return exportCommand;
    },
  ),
  import: single("import [file]", "put what an export has", async () => {
    const { importCommand } = await import("./commands/import.js");
    return importCommand;
  }),
  status: single("status", "every node: role, term, commit, applied, revision, hash", async () => {
    const { statusCommand } = await import("./commands/status.js");
    return statusCommand;
  }),
  health: single("health", "whether every node lives, and serves", async () => {
    const { healthCommand } = await import("./commands/health.js");
    return healthCommand;
  }),
  top: single(
    "top",
    "a live view of the cluster: throughput, latency, role and lag of each node",
    async () => {
      const { topCommand } = await import("./commands/top.js");
      return topCommand;
    },
  ),
  admin: group("admin", "checkpoint, compact, hash, leases; a new cluster of a survivor", async () => {
    const { adminCommands } = await import("./commands/admin.js");
    return adminCommands;
  }),
  snapshot: group(
    "snapshot",
    "save a cluster into a file, look at that, make a new cluster of it",
    async () => {
      const { snapshotCommands } = await import("./commands/snapshot.js");
      return snapshotCommands;
    },
  ),
  wal: group("wal", "look into a node's log on this machine", async () => {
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
