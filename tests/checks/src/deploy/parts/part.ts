import { readFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT } from "@raftkv/compatibility/build";
import type { Build } from "../builds.js";
import type { Layers } from "../machines/layers.js";
import type { Hardware, Machine } from "../machines/machine.js";
import type { Step } from "../steps.js";

export const VERSION = (JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { version: string })
  .version;

/** Each part of the check gets these things to work with. */
export interface Ground {
  readonly layers: Layers;
  readonly builds: () => Promise<{ readonly current: Build; readonly previous: Build }>;
  /** Boots a machine that is destroyed when the part ends. It takes the place of one with the same name. */
  readonly boot: (hardware: Hardware) => Promise<Machine>;
}

export interface Part {
  /** The programs that the part needs on the host's PATH. */
  readonly needs: readonly string[];
  readonly steps: (ground: Ground) => readonly Step[];
}

/** Returns a script that installs the command from a mounted `Build.installed`. The machines reach no registry. */
export function installCommand(folder: string): string {
  return `rm -rf /usr/local/lib/node_modules/raftkv; cp --archive ${folder}/{bin,lib} /usr/local`;
}

/** Returns a script that fails unless `raftkv`, which is a way to run the command, finds this value. */
export function holds(raftkv: string, key: string, value: string): string {
  return `test "$(${raftkv} kv get ${key})" = ${value}`;
}

/** Returns a script that fails unless the cluster is healthy, and three voters run this version. */
export function isWhole(raftkv: string, version = VERSION): string {
  return `${raftkv} health
    test "$(${raftkv} member list | grep -cw voter)" = 3
    test "$(${raftkv} status --json | grep -o '"version": *"${version}"' | wc -l)" = 3`;
}

/** Returns a script that fails if a new certificate from `raftkv setup` may read, save or delete anything. */
export function refusesStranger(raftkv: string): string {
  return `raftkv setup client prometheus
    for words in 'kv get greeting' 'snapshot save saved' 'kv del greeting'; do
      said=$(RAFTKV_CLIENT_DIR=raftkv-setup/clients/prometheus ${raftkv} $words 2>&1) && exit 1
      echo "$said" | grep UNAUTHENTICATED
    done`;
}
