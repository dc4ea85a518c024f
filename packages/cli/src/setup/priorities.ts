import { NUMERIC_SETTINGS } from "@raftkv/node/configuration";
import { usageError } from "@raftkv/base/command";
import { wordsOf } from "./machines.js";
import type { Machine } from "./machines.js";

/** Applies `--leader-priority NAME=NUMBER,…`. A single machine needs no name. @throws {CliError} USAGE. */
export function withPriorities(machines: readonly Machine[], text: string | null): readonly Machine[] {
  if (text === null) return machines;
  const { max } = NUMERIC_SETTINGS.leaderPriority;
  const names = machines.map(({ name }) => name);
  const priorities = new Map<string, number>();
  const words = wordsOf(text);
  for (const word of words.length === 0 ? [""] : words) {
    const [, name = names.length === 1 ? names[0] : undefined, digits] = /^(?:(.+)=)?(\d+)$/.exec(word) ?? [];
    if (name === undefined || !(Number(digits) <= max))
      throw usageError(
        `--leader-priority has "${word}", but takes NAME=NUMBER from 0 to ${max}, as in ${names.at(-1)}=0`,
      );
    if (!names.includes(name))
      throw usageError(`--leader-priority names ${name}, which is none of ${names.join(", ")}`);
    if (priorities.has(name)) throw usageError(`--leader-priority names ${name} twice`);
    priorities.set(name, Number(digits));
  }
  return machines.map((machine) => ({ ...machine, leaderPriority: priorities.get(machine.name) }));
}
