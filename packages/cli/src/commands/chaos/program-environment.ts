import { accessSync, constants, mkdirSync, statSync, writeFileSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";
import { shellWord } from "@raftkv/node/visible-text";
import type { Context } from "../../base/context.js";

/**
 * Returns the variables that lead a program to the scratch cluster. etcdctl exits if it gets both its variable and
 * `--endpoints`, which scripts for 0.9.0 pass, so a wrapper in `directory` gives the variable only to the other calls.
 * @param namesEtcdctl the program gets the variable too, for an etcdctl that it calls by its path.
 */
export function programEnvironment(
  { cwd, env }: Context,
  endpoints: string,
  directory: string,
  namesEtcdctl: boolean,
): Record<string, string> {
  const variables = { RAFTKV_ENDPOINTS: endpoints, ...(namesEtcdctl && { ETCDCTL_ENDPOINTS: endpoints }) };
  const folders = env["PATH"]?.split(delimiter) ?? [];
  const etcdctl = folders.map((folder) => resolve(cwd, folder, "etcdctl")).find(isProgram);
  if (etcdctl === undefined) return variables;
  const bin = join(directory, "bin");
  const lines = [
    "#!/bin/sh",
    `export ETCDCTL_ENDPOINTS="\${ETCDCTL_ENDPOINTS:-${endpoints}}"`,
    "for word; do case $word in --endpoints | --endpoints=*) unset ETCDCTL_ENDPOINTS ;; esac; done",
    `exec ${shellWord(etcdctl)} "$@"\n`,
  ];
  mkdirSync(bin);
  writeFileSync(join(bin, "etcdctl"), lines.join("\n"), { mode: 0o755 });
  return { ...variables, PATH: [bin, ...folders].join(delimiter) };
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
