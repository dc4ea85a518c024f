import { existsSync } from "node:fs";
import { join } from "node:path";
import { UsageError, option } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { DIRECTORY, OUT, PROFILE, someOf } from "../command.js";
import { versionOf } from "../sides/go.js";
import { THIS_BUILD } from "../sides/raftkv.js";
import type { Build } from "../sides/raftkv.js";

export const ABOUT = `Measures what raftkv and etcd cost under light loads. Each load gets a fresh cluster of three nodes with default
settings, and the contestants take turns. Prints medians, their range, and the ratio to etcd.

  kubernetes  a kube-apiserver creates, lists, watches and deletes 2,000 objects
  idle        30 s without a request, but for a scrape of /metrics every 15 s
  mixed       100 requests a second from five clients, with 100 watches
  command     \`raftkv kv get\`, beside \`etcdctl get\` and a bare \`node -e 0\`
  start       \`raftkv cluster start --detach\``;

const LOAD_NAMES = ["kubernetes", "idle", "mixed", "command", "start"] as const;
export type LoadName = (typeof LOAD_NAMES)[number];

export const OPTIONS = {
  only: someOf("the loads to run", LOAD_NAMES),
  rounds: option.integer("rounds of each load", 3, 1, 100),
  warmRounds: option.integer("rounds in which Kubernetes runs five times on the same nodes", 1, 0, 100),
  node: option.list("Node.js programs; raftkv runs on each (default: the one that runs this)", []),
  before: option.text("a built checkout to compare with, on the first Node.js", null),
  peers: someOf("the other side", ["etcd"]),
  etcd: option.text("the etcd program (default: the one on the PATH)", null),
  kubeApiserver: option.text("the kube-apiserver program (default: the one on the PATH)", null),
  quick: option.flag("one round of tiny loads, which only shows that they work"),
  profileDirectory: PROFILE,
  directory: DIRECTORY,
  outDirectory: OUT,
};

export type LightOptions = ReturnType<typeof lightOptionsOf>;

/** `etcd` is null for a run without etcd. @throws {UsageError} */
export function lightOptionsOf({
  only,
  node,
  before,
  peers,
  etcd,
  kubeApiserver,
  ...rest
}: Values<typeof OPTIONS>) {
  // A program that is merely absent from the PATH is skipped later, but one that the user named must exist.
  const program = (name: string, given: string | null): string =>
    given === null ? name : runnable(name, given);
  return {
    ...rest,
    loads: LOAD_NAMES.filter((name) => only.includes(name)),
    builds: buildsOf(node, before),
    etcd: peers.length > 0 ? program("etcd", etcd) : null,
    apiServer: program("kube-apiserver", kubeApiserver),
  };
}

export function buildsOf(nodes: readonly string[], before: string | null): Build[] {
  const programs = nodes.length > 0 ? nodes.map((node) => runnable("node", node)) : [THIS_BUILD.node];
  const builds = programs.map((node) => ({ ...THIS_BUILD, node }));
  if (before === null) return builds;
  if (!existsSync(join(before, "packages/cli/dist")))
    throw new UsageError(`--before: ${before} is not a built checkout; run npm run build there`);
  return [...builds, { node: programs[0] as string, checkout: before }];
}

export function runnable(name: string, program: string): string {
  if (versionOf(program, "--version") === null) throw new UsageError(`--${name}: cannot run "${program}"`);
  return program;
}
