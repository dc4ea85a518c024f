import { readFileSync } from "node:fs";
import type { Build } from "../build.js";
import { carried } from "../releases.js";
import type { Release } from "../releases.js";
import { answerFacts } from "./answers.js";
import { commandFacts } from "./commands.js";
import { Facts } from "./facts.js";
import { codeFacts, variableFacts } from "./names.js";

export interface Part {
  readonly what: string;
  /** The name of the file that stores the facts that a release has added. */
  readonly file: string;
  readonly read: (build: Build) => Facts | Promise<Facts>;
}

function part(name: string, what: string, read: Part["read"]): Part {
  return { what, file: `${name}.txt`, read };
}

/** The parts of the public interface. The same code extracts them from each release and from the current build. */
export const PARTS: readonly Part[] = [
  part("commands", "commands, their arguments and their flags", commandFacts),
  part("variables", "a node's variables, and the keys of its file of settings", variableFacts),
  part("codes", "error codes and exit codes", codeFacts),
  part("answers", "routes, metrics, and the command's answers and variables", answerFacts),
];

/** Returns all facts that `releases` have added to one part. */
export function recordedFacts(releases: readonly Release[], file: string): Facts {
  return Facts.parse(releases.map((release) => readFileSync(carried(release, file), "utf8")).join(""));
}
