import { existsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { UsageError, integer, names, parseValues } from "../options.js";
import { versionOf } from "../sides/go.js";
import { THIS_BUILD } from "../sides/raftkv.js";
import type { Build } from "../sides/raftkv.js";

export const HELP = `Usage: npm run bench light -- [options]

Measures what raftkv and etcd cost under light loads. Each load gets a fresh cluster of three nodes with default
settings, and the contestants take turns. Prints medians, their range, and the ratio to etcd.

  --only LIST            the loads to run                                       all
                           kubernetes  a kube-apiserver creates, lists, watches and deletes 2,000 objects
                           idle        30 s without a request
                           mixed       100 requests a second from five clients, with 100 watches
                           command     \`raftkv kv get\`, beside a bare \`node -e 0\`
                           start       \`raftkv cluster start --detach\`
  --rounds N             of each load                                           3
  --node LIST            Node.js programs; raftkv runs on each                  the one that runs this
  --before DIR           a built checkout to compare with, on the first Node.js
  --peers LIST           etcd or none                                           etcd
  --etcd FILE            the etcd program                                       the one on the PATH
  --kube-apiserver FILE  the kube-apiserver program                             the one on the PATH
  --quick                one round of tiny loads, which only shows that they work
  --profile DIR          writes CPU profiles of raftkv's nodes there, which slows the nodes
  --dir DIR              where the data goes                                    the system's temporary folder
  --out DIR              where light.json goes                                  bench/results
  --help
`;

const LOAD_NAMES = ["kubernetes", "idle", "mixed", "command", "start"] as const;
export type LoadName = (typeof LOAD_NAMES)[number];

export interface LightOptions {
  readonly loads: readonly LoadName[];
  readonly rounds: number;
  readonly builds: readonly Build[];
  /** The etcd program, or null to run without etcd. */
  readonly etcd: string | null;
  readonly apiServer: string;
  readonly quick: boolean;
  readonly profileDirectory: string | null;
  readonly directory: string;
  readonly outDirectory: string;
}

const TEXTS = [
  "only",
  "rounds",
  "node",
  "before",
  "peers",
  "etcd",
  "kube-apiserver",
  "profile",
  "dir",
  "out",
];

/** Returns null if help was requested. @throws {UsageError} */
export function parseLightOptions(args: readonly string[]): LightOptions | null {
  const values = parseValues(args, { texts: TEXTS, flags: ["quick"] });
  if (values === null) return null;
  const quick = values["quick"] === "true";
  const only = names("only", values["only"] ?? LOAD_NAMES.join(","), LOAD_NAMES);
  const hasEtcd = names("peers", values["peers"] ?? "etcd", ["etcd"]).length > 0;
  // A program that is merely absent from the PATH is skipped later, but one that the user named must exist.
  const program = (option: string): string => {
    const given = values[option];
    return given === undefined ? option : runnable(option, given);
  };
  return {
    loads: LOAD_NAMES.filter((name) => only.includes(name)),
    rounds: integer("rounds", values["rounds"] ?? (quick ? "1" : "3"), 1, 100),
    builds: buildsOf(values["node"], values["before"]),
    etcd: hasEtcd ? program("etcd") : null,
    apiServer: program("kube-apiserver"),
    quick,
    profileDirectory: values["profile"] ?? null,
    directory: values["dir"] ?? tmpdir(),
    outDirectory: values["out"] ?? "bench/results",
  };
}

function buildsOf(nodes: string | undefined, before: string | undefined): Build[] {
  const programs = nodes?.split(",").map((node) => runnable("node", node)) ?? [THIS_BUILD.node];
  const builds = programs.map((node) => ({ ...THIS_BUILD, node }));
  if (before === undefined) return builds;
  if (!existsSync(join(before, "packages/cli/dist")))
    throw new UsageError(`--before: ${before} is not a built checkout; run npm run build there`);
  return [...builds, { node: programs[0] as string, checkout: before }];
}

function runnable(option: string, program: string): string {
  if (versionOf(program, "--version") === null) throw new UsageError(`--${option}: cannot run "${program}"`);
  return program;
}
