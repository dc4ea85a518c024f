// Extracts the code blocks from a page of the manual, and runs them as printed.
import { Failure, startGroup, step } from "../package/steps.mjs";

/** This path stands for the reader's clone. Nothing else in a block is replaced. */
const CLONE_PLACEHOLDER = "/path/to/raftkv";
const HEADING_OR_BLOCK =
  /^#+ +(?<heading>.+)$|^[ \t]*(?<fence>```+|~~~+).*\n(?<code>[^]*?)^[ \t]*\k<fence>/gm;

/**
 * Returns the code of every block by name. `names` lists the names of the blocks under each heading, in order.
 * @throws {Failure} a heading has more or fewer blocks than names.
 */
export function namedBlocks(page, text, names) {
  const found = new Map(Object.keys(names).map((heading) => [heading, []]));
  let current = "";
  for (const { groups } of text.matchAll(HEADING_OR_BLOCK)) {
    if (groups.heading === undefined) found.set(current, [...(found.get(current) ?? []), groups.code]);
    else current = groups.heading.trim();
  }
  const named = {};
  for (const [heading, blocks] of found) {
    const known = names[heading] ?? [];
    if (blocks.length !== known.length) {
      throw new Failure(
        `${page} has ${blocks.length} code blocks under "${heading}", and scripts/readme knows of ${known.length}`,
      );
    }
    for (const [index, name] of known.entries()) named[name] = blocks[index];
  }
  return named;
}

/** Returns a command that runs the block, stops at the first failure, and echoes each line to standard error. */
export function shellLine(block, clone = CLONE_PLACEHOLDER) {
  // `bash -e` ignores a failure before `&&`, so the status is checked explicitly after such a line.
  const script = block
    .replaceAll(CLONE_PLACEHOLDER, clone)
    .replaceAll(/^\S.* && .*[^\\\n]$/gm, "$&\n[ $? = 0 ]");
  return ["bash", "-ev", "-o", "pipefail", "-c", script];
}

/** Runs a block as `step` runs a command. */
export function runBlock(block, { clone, ...options }) {
  return step(shellLine(block, clone), options);
}

/**
 * Keeps a long-running command alive while `use` runs, then sends it `options.signal` and waits for it to exit. `use`
 * receives a function that resolves once the command has printed a given pattern.
 */
export async function whileRunning(line, options, use) {
  const { child, stop, ended } = startGroup(line, options);
  let output = "";
  const hasPrinted = new Set();
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text) => {
      output += text;
      for (const look of hasPrinted) look();
    });
  }
  const printed = (pattern) =>
    new Promise((resolve, reject) => {
      const look = () => pattern.test(output) && resolve();
      hasPrinted.add(look);
      look();
      void ended.then(() => reject(new Failure(`it ended before it printed ${pattern}`)));
    });
  try {
    await use(printed);
  } catch (error) {
    if (error instanceof Failure)
      error.message += `\nmeanwhile \`${line.at(-1).trim()}\` printed:\n${output}`;
    throw error;
  } finally {
    stop();
    await ended;
  }
}
