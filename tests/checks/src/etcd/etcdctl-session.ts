import { spawn } from "node:child_process";
import { once } from "node:events";
import { Cluster, GrpcClient } from "@raftkv/etcd";
import { PATIENCE_MS } from "@raftkv/kit";
import type { Step } from "./etcdctl-script.js";

export interface Outcome {
  /** Null if the command had to be interrupted. */
  readonly status: number | null;
  readonly output: string;
}

export interface Target {
  readonly endpoints: readonly string[];
  readonly peers: readonly string[];
  /** Two unused addresses. */
  readonly spare: readonly string[];
  /** The path to which a snapshot is saved. */
  readonly file: string;
}

/** Runs etcdctl against one cluster, and replaces the ids, addresses and times in its output with placeholders. */
export class EtcdctlSession {
  readonly #program: string;
  readonly #target: Target;
  readonly #ids = new Map<string, bigint>();
  readonly #texts = new Map<string, string>();

  private constructor(program: string, target: Target) {
    this.#program = program;
    this.#target = target;
    this.#texts.set("ALL", target.endpoints.join(",")).set("FILE", target.file);
    const lists = { CLIENT: target.endpoints, PEER: target.peers, SPARE: target.spare };
    for (const [name, list] of Object.entries(lists))
      for (const [at, address] of list.entries()) this.#texts.set(`${name}${at + 1}`, address);
  }

  static async open(program: string, target: Target): Promise<EtcdctlSession> {
    const session = new EtcdctlSession(program, target);
    const client = new GrpcClient(`http://${target.endpoints[0]}`);
    try {
      const { header, members } = await client.call(Cluster.MemberList, { linearizable: true });
      session.#ids.set("CLUSTER", BigInt(header?.cluster_id ?? 0));
      for (const { ID, name } of members) session.#ids.set(name.toUpperCase(), BigInt(ID));
    } finally {
      client.close();
    }
    return session;
  }

  async run({ remarks, words }: Step): Promise<Outcome> {
    const valueOf = (_: string, name: string): string =>
      this.#texts.get(name) ?? this.#ids.get(name)?.toString(16) ?? "";
    const args = words.map((word) => word.replace(/\$(\w+)/g, valueOf));
    if (!args.some((word) => word.startsWith("--endpoints")))
      args.unshift(`--endpoints=${this.#target.endpoints[0]}`);
    const lines = remarks.has("lines") ? Number(remarks.get("lines")) : null;
    const { output, status } = await this.#execute(
      args,
      remarks.get("in")?.replaceAll("|", "\n") ?? "",
      lines,
    );
    const name = remarks.get("as");
    const id = /^(?:lease|Member) +([0-9a-f]+) /.exec(output)?.[1];
    if (name !== undefined && id !== undefined) this.#ids.set(name, BigInt(`0x${id}`));
    const named = this.#named(output);
    return { status, output: remarks.has("sorted") ? named.split("\n").sort().join("\n") : named };
  }

  async #execute(args: readonly string[], input: string, lines: number | null): Promise<Outcome> {
    const env = { PATH: process.env["PATH"], ETCDCTL_API: "3" };
    const child = spawn(this.#program, args, { env, timeout: PATIENCE_MS, killSignal: "SIGKILL" });
    let [stdout, stderr] = ["", ""];
    let wasEnded = false;
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      stdout += text;
      // SIGINT makes `etcdctl elect` resign before it exits.
      if (lines !== null && !wasEnded && stdout.split("\n").length > lines) wasEnded = child.kill("SIGINT");
    });
    child.stderr.setEncoding("utf8").on("data", (text: string) => (stderr += text));
    child.stdin.on("error", () => undefined).write(input);
    if (lines === null) child.stdin.end();
    const [status] = (await once(child, "close")) as [number | null];
    if (wasEnded) return { status: null, output: stdout.split("\n", lines ?? 0).join("\n") };
    // Drop the client's own log lines, which contain timestamps and memory addresses.
    return { status: status ?? -1, output: stdout + stderr.replace(/^\{"level":.*\n/gm, "") };
  }

  #named(output: string): string {
    let text = output;
    for (const [name, value] of this.#texts) text = text.replaceAll(value, `$${name}`);
    for (const [name, id] of this.#ids) {
      // raftkv's lease ids are small numbers, so they are replaced only where a lease id is expected.
      const hex = id.toString(16);
      const pattern = name.startsWith("L")
        ? `\\b${hex.padStart(16, "0")}\\b|(?<="(?:lease|ID|id)":)${id}\\b`
        : ` *\\b0*${hex}\\b|\\b${id}\\b`;
      text = text.replace(new RegExp(pattern, "g"), `$${name}`);
    }
    return text
      .replace(/(raft_term":|"RaftTerm" : )\d+/g, "$1TERM")
      .replace(/(remaining\(|"ttl":)\d+/g, "$1LEFT")
      .replace(/(took =? ?)[\d.]+\S+/g, "$1TIME")
      .replace(/^(office\/)[0-9a-f]+/gm, "$1LEASE")
      .replace(/(?<=^ETCD_INITIAL_CLUSTER=").*(?=")/m, (members) => members.split(",").sort().join(","));
  }
}
