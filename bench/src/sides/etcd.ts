import { etcdArguments } from "@raftkv/kit/harness/etcd-processes";
import { freePorts } from "@raftkv/node";
import type { LoaderCommand } from "../loader/process.js";
import type { Job } from "../loader/protocol.js";
import { httpText, scrape } from "../meters/scrape.js";
import { compileLoader, missingForLoader, versionOf } from "./go.js";
import { Servers, waitFor } from "./servers.js";
import { SideError } from "./side.js";
import type { RunningSide, Side, StartOptions } from "./side.js";

const START_LIMIT_MS = 30_000;
/** A long run would exceed the default quota of 2 GiB. The quota does not affect speed. */
const QUOTA_BYTES = 32 * 1024 ** 3;
/** Only the log's syncs are counted. The backend's syncs are left out, as are LevelDB's for raftkv. */
const FSYNCS = ["etcd_disk_wal_fsync_duration_seconds_count"];
const MODES: readonly Job["mode"][] = [
  "closed",
  "closed-watched",
  "fill",
  "open",
  "open-watched",
  "outage",
  "steady",
  "watch",
];

let loaderProgram = "";

export const etcd = etcdAt("etcd", { needsLoader: true });

/** Returns the side that runs `program`. Go and etcd's client library are required only if `needsLoader` is set. */
export function etcdAt(program: string, { needsLoader }: { readonly needsLoader: boolean }): Side {
  let version: string | null = null;
  return {
    name: "etcd",
    title: "etcd",
    can: ({ mode }) => MODES.includes(mode),
    missing: () => {
      if (versionOf(program, "--version") === null)
        return "etcd is not installed: apt-get install etcd-server";
      return needsLoader ? missingForEtcdLoader() : null;
    },
    prepare: async () => {
      if (needsLoader) loaderProgram = await compileLoader();
    },
    version: () => (version ??= versionOf(program, "--version")?.replace(" Version:", "") ?? ""),
    start: (options) => startEtcd(program, options),
  };
}

export function missingForEtcdLoader(): string | null {
  return missingForLoader("go.etcd.io/etcd/clientv3", "golang-etcd-server-dev");
}

/** The side's `prepare()` must have compiled the loader first. */
export function etcdLoader(addresses: readonly string[]): LoaderCommand {
  return { command: loaderProgram, args: [addresses.join(",")] };
}

/** Starts etcd with its defaults for every setting that affects speed or durability. */
async function startEtcd(
  program: string,
  { directory, electionTimeoutMs, historySeconds, nodes, signal }: StartOptions,
): Promise<RunningSide> {
  const ports = await freePorts(2 * nodes);
  const members = Array.from({ length: nodes }, (_, index) => ({
    name: `e${index + 1}`,
    client: `127.0.0.1:${ports[2 * index]}`,
    peer: `127.0.0.1:${ports[2 * index + 1]}`,
  }));
  const servers = new Servers(directory);
  const settings = {
    "quota-backend-bytes": String(QUOTA_BYTES),
    ...(historySeconds === undefined ? {} : { "auto-compaction-retention": `${historySeconds}s` }),
    ...(electionTimeoutMs === undefined
      ? {}
      : { "election-timeout": `${electionTimeoutMs}`, "heartbeat-interval": `${electionTimeoutMs / 10}` }),
    "log-level": "error",
  };
  for (const member of members)
    servers.start(member.name, program, etcdArguments(member, members, directory, settings));
  const addressOf = (name: string): string => {
    const member = members.find((candidate) => candidate.name === name);
    if (member === undefined) throw new SideError(`there is no member ${name}`);
    return member.client;
  };
  const leader = (): Promise<string> => findLeader(members);
  const all = members.map(({ client }) => client);
  const running: Omit<RunningSide, "loader"> = {
    loaderOf: (names) => etcdLoader(names.map(addressOf)),
    pids: () => servers.pids(),
    counters: async () => {
      const found = await Promise.all(all.map((address) => scrape(address, FSYNCS)));
      return { fsyncs: found.map(([count = 0]) => count), lagMicros: null };
    },
    leader,
    signal: (name, kind) => servers.signal(name, kind),
    restart: (name) => servers.restart(name),
    address: addressOf,
    isServing: async (name) => (await httpText(addressOf(name), "/health")).includes('"true"'),
    stop: () => servers.stop(),
  };
  try {
    const isServing = async (): Promise<boolean> => {
      servers.requireAlive();
      return (await leader()) !== "";
    };
    await waitFor("etcd's start", isServing, { limitMs: START_LIMIT_MS, signal });
    // The loader connects directly to the leader, which is the fastest way to use etcd.
    return { ...running, loader: running.loaderOf([await leader()]) };
  } catch (error) {
    await servers.stop();
    throw error;
  }
}

interface Member {
  readonly name: string;
  readonly client: string;
}

/** Returns the member that reports itself as the leader. */
export async function findLeader(members: readonly Member[]): Promise<string> {
  const leads = await Promise.all(
    members.map(async ({ client }) => {
      try {
        const answer = await fetch(`http://${client}/v3/maintenance/status`, {
          method: "POST",
          body: "{}",
          signal: AbortSignal.timeout(1_000),
        });
        const status = (await answer.json()) as { header?: { member_id?: string }; leader?: string };
        return status.leader !== undefined && status.leader === status.header?.member_id;
      } catch {
        return false;
      }
    }),
  );
  const found = members[leads.indexOf(true)];
  if (found === undefined) throw new Error("nobody leads");
  return found.name;
}
