import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { RAFTKV } from "@raftkv/kit/cluster";
import type { S3Server } from "@raftkv/kit/harness/s3-server";
import type { Kubelet } from "./kubelet.js";
import { ROOT } from "./manifests.js";

const MANUAL = readFileSync(join(ROOT, "docs/kubernetes.md"), "utf8").replaceAll("\\\n", "");
const CREATE_SECRET = /create secret generic (\S+) --from-file=(\S+)\/(?:\{(\S+)\}\.pem|(\S+))/g;

/** The manual has no such Secret. It stands for the folder of root on the operator's machine. */
export const OPERATOR = "operator";

export interface ClientTls {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
}

/** Returns the arguments of the manual's first `raftkv` command that starts with `word`. */
export function commandInManual(word: string): string[] {
  const line = MANUAL.split("\n").find((one) => one.startsWith(`raftkv ${word} `));
  if (line === undefined) throw new Error(`docs/kubernetes.md does not run raftkv ${word}`);
  return line.replaceAll("'", "").split(/ +/).slice(1);
}

/** Runs the manual's `raftkv setup` in `directory`, and creates the Secrets that the manual makes from its output. */
export function createSecrets(
  kubelet: Kubelet,
  directory: string,
  s3: Pick<S3Server, "url" | "env">,
): ClientTls {
  execFileSync(process.execPath, [RAFTKV, ...commandInManual("setup")], { cwd: directory });
  const read = (folder: string, files: readonly string[]) =>
    Object.fromEntries(files.map((file) => [file, readFileSync(join(directory, folder, file), "utf8")]));
  for (const [, name = "", folder = "", stems, file = ""] of MANUAL.matchAll(CREATE_SECRET))
    kubelet.secrets.set(name, read(folder, stems?.split(",").map((stem) => `${stem}.pem`) ?? [file]));
  kubelet.secrets.set(/create secret generic (\S+) --from-env-file/.exec(MANUAL)?.[1] ?? "", s3.env);
  // The sandbox's own server takes the place of the manual's bucket.
  const literals = [...MANUAL.matchAll(/--from-literal '?(\w+)=(\w*)/g)].map(
    ([, name = "", value = ""]) => [name, value] as const,
  );
  kubelet.configMaps.set("raftkv", { ...Object.fromEntries(literals), RAFTKV_BACKUP_TO: s3.url });
  const client = read("raftkv-setup/clients/root", ["ca.pem", "cert.pem", "key.pem"]);
  kubelet.secrets.set(OPERATOR, client);
  return { ca: client["ca.pem"] ?? "", cert: client["cert.pem"] ?? "", key: client["key.pem"] ?? "" };
}
