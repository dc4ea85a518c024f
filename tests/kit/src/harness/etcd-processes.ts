import { spawn, spawnSync } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { atExit, until } from "../index.js";
import { freePorts } from "@raftkv/node";

/** Returns a message if etcd is not installed, or null. */
export function etcdMissing(program: string): string | null {
  const { error } = spawnSync(program, ["--version"]);
  return error === undefined ? null : `${program} is not installed (Debian: apt-get install etcd-server)`;
}

/** Returns the version of etcd or etcdctl, such as `3.6.5`. */
export function versionOf(program: string, argument = "--version"): string {
  return /\d+\.\d+\.\d+/.exec(spawnSync(program, [argument], { encoding: "utf8" }).stdout)?.[0] ?? "unknown";
}

type Flags = Readonly<Record<string, string>>;

type Member = Readonly<Record<"name" | "client" | "peer", string>>;

/** Returns the arguments that start a member of a new cluster, with its data in a folder of `directory`. */
export function etcdArguments(
  { client, name, peer }: Member,
  members: readonly Member[],
  directory: string,
  more: Flags,
): string[] {
  const settings = {
    name,
    "data-dir": join(directory, name),
    "listen-client-urls": `http://${client}`,
    "advertise-client-urls": `http://${client}`,
    "listen-peer-urls": `http://${peer}`,
    "initial-advertise-peer-urls": `http://${peer}`,
    "initial-cluster": members.map((member) => `${member.name}=http://${member.peer}`).join(","),
    logger: "zap",
    ...more,
  };
  return Object.entries(settings).map(([flag, value]) => `--${flag}=${value}`);
}

/** A real etcd cluster on loopback, with members n1, n2 and so on. It is killed when this process exits. */
export class EtcdProcesses {
  readonly endpoints: readonly string[];
  readonly peers: readonly string[];
  #processes: readonly ChildProcess[];
  readonly #directory = mkdtempSync(join(tmpdir(), "raftkv-etcd-"));
  readonly #leaveAtExit = atExit(() => {
    for (const process of this.#processes) process.kill("SIGKILL");
    rmSync(this.#directory, { recursive: true, force: true });
  });

  private constructor(program: string, ports: readonly number[], more: Flags) {
    const addresses = ports.map((port) => `127.0.0.1:${port}`);
    this.endpoints = addresses.slice(0, ports.length / 2);
    this.peers = addresses.slice(ports.length / 2);
    const members = this.peers.map((peer, at) => ({ name: `n${at + 1}`, client: addresses[at] ?? "", peer }));
    this.#processes = members.map((member) => {
      const args = etcdArguments(member, members, this.#directory, { "log-level": "fatal", ...more });
      return spawn(program, args, { stdio: ["ignore", "ignore", "inherit"] });
    });
  }

  /** Resolves when every member serves requests. */
  static async start(program: string, members: number, flags: Flags = {}): Promise<EtcdProcesses> {
    const etcd = new EtcdProcesses(program, await freePorts(2 * members), flags);
    await etcd.#serving().catch(async (error: unknown) => {
      await etcd.stop();
      throw error;
    });
    return etcd;
  }

  /** Kills all members, and starts them again with the same flags. */
  async restart({ isEmpty = false } = {}): Promise<void> {
    for (const endpoint of this.endpoints) await this.kill(endpoint);
    if (isEmpty) rmSync(this.#directory, { recursive: true });
    this.#processes = this.#processes.map(({ spawnargs, spawnfile }) =>
      spawn(spawnfile, spawnargs.slice(1), { stdio: "ignore" }),
    );
    await this.#serving();
  }

  async #serving(): Promise<void> {
    for (const endpoint of this.endpoints)
      await until("etcd serves", async () => {
        const request = { method: "POST", body: '{"key":"YQ=="}', signal: AbortSignal.timeout(10_000) };
        return (await fetch(`http://${endpoint}/v3/kv/range`, request)).ok;
      });
  }

  /** Sends SIGKILL, and resolves when the member has exited. */
  async kill(endpoint: string): Promise<void> {
    const member = this.#processes[this.endpoints.indexOf(endpoint)];
    if (member?.kill("SIGKILL") === true) await once(member, "close");
  }

  async stop(): Promise<void> {
    const running = this.#processes.filter(
      ({ exitCode, signalCode }) => exitCode === null && signalCode === null,
    );
    const ended = running.map((process) => once(process, "close"));
    for (const process of running) process.kill("SIGKILL");
    await Promise.all(ended);
    rmSync(this.#directory, { recursive: true, force: true });
    this.#leaveAtExit();
  }
}
