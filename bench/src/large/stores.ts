// The two stores of `npm run bench large`. Both get the same keys in transactions, and are replaced and saved as their manuals say.
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { connect, put } from "@raftkv/client";
import { THIS_BUILD, commandOf, plainEnvironment } from "../sides/raftkv.js";

export const NAMES = ["n1", "n2", "n3"] as const;
export type Name = (typeof NAMES)[number];

export interface Places {
  readonly directory: string;
  readonly client: (name: Name) => string;
  readonly peer: (name: Name) => string;
}

export type Pair = readonly [key: string, value: Buffer];

/** One store's ways of doing what the benchmark asks. A call that fails is tried again. */
export interface Store {
  /** Returns the command that starts a member. `isReplacing` is set for an empty member of an existing cluster. */
  command(name: Name, isReplacing: boolean): readonly [program: string, args: string[]];
  isServing(name: Name): Promise<boolean>;
  leader(): Promise<Name>;
  putAll(pairs: readonly Pair[]): Promise<void>;
  count(): Promise<number>;
  /** Null if the benchmark has no client of the store's own, whose reads would be comparable. */
  readonly get: ((key: string) => Promise<boolean>) | null;
  /** Tells the cluster that a member has lost its data, if it needs to be told. */
  forget(name: Name): Promise<void>;
  /** Returns whether the data has begun to flow to an empty member. */
  isReceiving(name: Name): boolean;
  isVoting(name: Name): Promise<boolean>;
  save(file: string): Promise<void>;
  close(): Promise<void>;
}

const run = promisify(execFile);
const CALL_LIMIT_MS = 60_000;
const POLL_LIMIT_MS = 100;
const SAVE_LIMIT_MS = 600_000;
/** A fill keeps both cores busy, which must not cause an election. */
const ELECTION_MS = "2000";

export const flagsOf = (settings: Readonly<Record<string, string>>): string[] =>
  Object.entries(settings).map(([key, value]) => `--${key}=${value}`);

const isOk = async (url: string): Promise<boolean> => {
  const response = await fetch(url, { signal: AbortSignal.timeout(CALL_LIMIT_MS) });
  await response.arrayBuffer();
  return response.ok;
};

/** The nodes have the settings that `raftkv setup` writes, except that they wait less before a replacement, and keep less log. */
export function raftkvStore({ client, directory, peer }: Places, flags: readonly string[]): Store {
  const raftkv = commandOf(THIS_BUILD);
  const endpoints = NAMES.map(client);
  let connecting: ReturnType<typeof connect> | null = null;
  const connected = () => (connecting ??= connect({ endpoints, timeoutMs: 600_000 }));
  return {
    command: (name) => {
      const settings = {
        name,
        "data-dir": join(directory, name),
        "listen-client": client(name),
        "listen-peer": peer(name),
        "initial-cluster": NAMES.map((member) => `${member}=${peer(member)}`).join(),
        "snapshot-bytes-per-second": "auto",
        "replace-after-ms": "5000",
        // A member that is replaced gets a snapshot at every size, and never the whole log.
        "log-keep-entries": "100",
        "election-timeout-ms": ELECTION_MS,
      };
      return [process.execPath, [raftkv, "node", "start", "--auto", ...flagsOf(settings), ...flags]];
    },
    isServing: (name) => isOk(`http://${client(name)}/ready`),
    leader: async () => (await (await connected()).members.list()).find(({ leader }) => leader)?.name as Name,
    putAll: async (pairs) => {
      const puts = pairs.map(([key, value]) => put(key, value));
      await (
        await connected()
      )
        .txn()
        .then(...puts)
        .commit();
    },
    count: async () => (await connected()).count({ prefix: "user/" }),
    get: async (key) => (await (await connected()).get(key)) !== null,
    forget: () => Promise.resolve(),
    isReceiving: (name) =>
      readFileSync(join(directory, `${name}.log`), "utf8").includes("receiving a snapshot"),
    isVoting: (name) => isOk(`http://${client(name)}/voting`),
    save: async (file) => {
      const env = { ...plainEnvironment(), RAFTKV_ENDPOINTS: endpoints.join() };
      await run(process.execPath, [raftkv, "snapshot", "save", file], { env, timeout: SAVE_LIMIT_MS });
    },
    close: async () => (await connecting)?.close(),
  };
}

interface EtcdAnswer {
  readonly header: { readonly member_id: string };
  readonly leader?: string;
  readonly count?: string;
  readonly message?: string;
}

/** etcd is filled through its JSON gateway, so the time of the fill is not compared. */
export function etcdStore({ client, directory, peer }: Places, program: string): Store {
  const ids = new Map<Name, string>();
  let leader: Name = "n1";
  const base64 = (bytes: string | Buffer): string => Buffer.from(bytes).toString("base64");
  const call = async (
    name: Name,
    path: string,
    body: object = {},
    limitMs = CALL_LIMIT_MS,
  ): Promise<EtcdAnswer> => {
    const response = await fetch(`http://${client(name)}/v3/${path}`, {
      method: "POST",
      body: JSON.stringify(body),
      signal: AbortSignal.timeout(limitMs),
    });
    const answer = (await response.json()) as EtcdAnswer;
    if (!response.ok) throw new Error(answer.message);
    return answer;
  };
  const logOf = (name: Name): string => readFileSync(join(directory, `${name}.log`), "utf8");
  const isServing = async (name: Name, limitMs = 400): Promise<boolean> => {
    // A member never answers a request that it has taken while it received a snapshot.
    ids.set(name, (await call(name, "kv/range", { key: base64("x") }, limitMs)).header.member_id);
    return true;
  };
  return {
    command: (name, isReplacing) => [
      program,
      flagsOf({
        name,
        "data-dir": join(directory, name),
        "listen-client-urls": `http://${client(name)}`,
        "advertise-client-urls": `http://${client(name)}`,
        "listen-peer-urls": `http://${peer(name)}`,
        "initial-advertise-peer-urls": `http://${peer(name)}`,
        "initial-cluster": NAMES.map((member) => `${member}=http://${peer(member)}`).join(),
        "initial-cluster-state": isReplacing ? "existing" : "new",
        "election-timeout": ELECTION_MS,
        "quota-backend-bytes": String(16 * 1024 ** 3),
        // The fill has few entries. With its default, etcd would replay them all instead of sending a snapshot.
        "snapshot-count": "5000",
        logger: "zap",
        "log-level": "info",
      }),
    ],
    isServing,
    leader: async () => {
      const status = await call(leader, "maintenance/status");
      return (leader = NAMES.find((name) => ids.get(name) === status.leader) ?? leader);
    },
    putAll: async (pairs) => {
      const success = pairs.map(([key, value]) => ({
        requestPut: { key: base64(key), value: base64(value) },
      }));
      await call(leader, "kv/txn", { success });
    },
    count: async () => {
      const range = { key: base64("user/"), range_end: base64("user0"), count_only: true };
      return Number((await call(leader, "kv/range", range)).count);
    },
    get: null,
    forget: async (name) => {
      if (ids.has(name)) await call(leader, "cluster/member/remove", { ID: ids.get(name) });
      ids.delete(name);
      await call(leader, "cluster/member/add", { peerURLs: [`http://${peer(name)}`] });
    },
    // After a small fill, the member gets the whole log instead of a snapshot, and its first entries name the voters.
    isReceiving: (name) =>
      /receiving database snapshot|switched to configuration voters=\(\w/.test(logOf(name)),
    isVoting: async (name) => {
      const log = logOf(name);
      if (!log.includes("receiving database snapshot")) return isServing(name, POLL_LIMIT_MS);
      // A member votes once it has the snapshot. It serves only after its first proposal, which can take a timeout of 9 s.
      if (!log.includes('"applied snapshot"')) return false;
      // etcd 3.7 refuses that proposal as "too many requests" until another entry arrives. The clock does not wait for it.
      call(leader, "kv/put", { key: base64("x") }).catch(() => undefined);
      return true;
    },
    save: async (file) => {
      await run("etcdctl", ["--endpoints", client(leader), "snapshot", "save", file], {
        timeout: SAVE_LIMIT_MS,
      });
    },
    close: () => Promise.resolve(),
  };
}
