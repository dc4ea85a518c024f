import { join } from "node:path";
import { ROOT } from "../build.js";
import type { Build } from "../build.js";
import { answerFacts } from "./answers.js";
import { commandFacts } from "./commands.js";
import type { Facts } from "./facts.js";
import { codeFacts, variableFacts } from "./names.js";

export interface Part {
  readonly what: string;
  /** The name of the file that stores the facts of the last release. */
  readonly file: string;
  readonly read: (build: Build) => Facts | Promise<Facts>;
}

function part(name: string, what: string, read: Part["read"]): Part {
  return { what, file: `${name}.txt`, read };
}

/** The parts of the public interface. The same code extracts them from the last release and from the current build. */
export const PARTS: readonly Part[] = [
  part("commands", "commands, their arguments and their flags", commandFacts),
  part("variables", "a node's variables, and the keys of its file of settings", variableFacts),
  part("codes", "error codes and exit codes", codeFacts),
  part("answers", "routes, metrics, and the command's answers and variables", answerFacts),
];

/** The folder with the file of each part. */
export const RECORDED_SURFACE = join(ROOT, "tests", "compatibility", "carried", "surface");
