import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { RAFTKV } from "@raftkv/kit/cluster";
import type { Kubelet } from "./kubelet.js";
import { ROOT } from "./manifests.js";

const MANUAL = readFileSync(join(ROOT, "docs/kubernetes.md"), "utf8").replaceAll("\\\n", "");
const CREATE_SECRET = /create secret generic (\S+) --from-file=(\S+)\/\{(\S+)\}\.pem/g;

export interface ClientTls {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** Returns the arguments of the manual's first `raftkv` command that starts with `word`. */
export function commandInManual(word: string): string[] {
  const line = MANUAL.split("\n").find((one) => one.startsWith(`raftkv ${word} `));
  if (line === undefined) throw new Error(`docs/kubernetes.md does not run raftkv ${word}`);
  return line.split(/ +/).slice(1);
}

/** Runs the manual's `raftkv setup` in `directory`, and creates the Secrets that the manual makes from its output. */
export function createSecrets(kubelet: Kubelet, directory: string): ClientTls {
  execFileSync(process.execPath, [RAFTKV, ...commandInManual("setup")], { cwd: directory });
  for (const [, name = "", folder = "", stems = ""] of MANUAL.matchAll(CREATE_SECRET)) {
    const files = stems.split(",").map((stem) => `${stem}.pem`);
    const entries = files.map((file) => [file, readFileSync(join(directory, folder, file), "utf8")] as const);
    kubelet.secrets.set(name, Object.fromEntries(entries));
  }
  const client = kubelet.secrets.get("raftkv-client") ?? {};
  return { ca: client["ca.pem"] ?? "", cert: client["cert.pem"] ?? "", key: client["key.pem"] ?? "" };
}
