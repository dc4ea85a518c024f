import { randomUUID } from "node:crypto";
import {
  accessSync,
  constants,
  mkdirSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { delimiter, join, resolve } from "node:path";
import { shellWord } from "@raftkv/node/visible-text";
import type { Context } from "@raftkv/base/command";

/** A file above this size is taken for the real etcdctl, and not for a script around it. */
const SCRIPT_BYTES_MAX = 64 * 1024;
const SPARE_FOLDERS = ["/var/tmp", "/dev/shm", "."];

/**
 * Returns the variables that lead a program to the scratch cluster. etcdctl exits if it gets both its variable and
 * `--endpoints`, which a program or a team's own wrapper may add. It accepts the flag twice, so our wrapper in
 * `directory` passes the flag. Behind it, only a script that names the variable gets the variable.
 */
export function programEnvironment(
  { cwd, env }: Context,
  endpoints: string,
  directory: string,
): Record<string, string> {
  const variables = { RAFTKV_ENDPOINTS: endpoints, ETCDCTL_ENDPOINTS: endpoints };
  const folders = env["PATH"]?.split(delimiter) ?? [];
  const etcdctl = folders.map((folder) => resolve(cwd, folder, "etcdctl")).find(isProgram);
  if (etcdctl === undefined) return variables;
  const bin = join(directory, "bin");
  const readsVariable =
    statSync(etcdctl).size < SCRIPT_BYTES_MAX && readFileSync(etcdctl).includes("ETCDCTL_ENDPOINTS");
  const call = `exec ${shellWord(etcdctl)}`;
  const lines = [
    "#!/bin/sh",
    `to="\${ETCDCTL_ENDPOINTS:-${endpoints}}"; unset ETCDCTL_ENDPOINTS`,
    `for word; do case $word in --endpoints | --endpoints=*) ${call} "$@" ;; esac; done`,
    readsVariable ? `export ETCDCTL_ENDPOINTS="$to"; ${call} "$@"\n` : `${call} --endpoints="$to" "$@"\n`,
  ];
  mkdirSync(bin);
  // The variable stands in for a wrapper that cannot run, or etcdctl would use its default address.
  if (!install(join(bin, "etcdctl"), lines.join("\n"))) return variables;
  return { ...variables, PATH: [bin, ...folders].join(delimiter) };
}

/** Returns whether `path` now runs the script. On a `noexec` mount it links to a file elsewhere that ends with this process. */
function install(path: string, script: string): boolean {
  writeFileSync(path, script, { mode: 0o755 });
  for (const folder of SPARE_FOLDERS) {
    if (isProgram(path)) break;
    try {
      const file = join(folder, `raftkv-etcdctl-${randomUUID()}`);
      writeFileSync(file, script, { mode: 0o755, flag: "wx" });
      const fd = openSync(file, "r");
      for (const name of [file, path]) rmSync(name, { force: true });
      symlinkSync(`/proc/${process.pid}/fd/${fd}`, path);
    } catch {
      // The folder is missing or not writable, and the next may do.
    }
  }
  return isProgram(path);
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
