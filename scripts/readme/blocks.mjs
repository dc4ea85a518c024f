// Takes the code blocks out of a page of the manual, and runs them as they are printed.
import { Failure, startGroup, step } from "../package/steps.mjs";

/** This stands for the reader's clone. Nothing else in a block is replaced. */
const CLONE_PLACEHOLDER = "/path/to/raftkv";
const HEADING_OR_BLOCK =
  /^#+ +(?<heading>.+)$|^[ \t]*(?<fence>```+|~~~+).*\n(?<code>[^]*?)^[ \t]*\k<fence>/gm;

/**
 * Returns the code of every block by its name. `names` has the names of the blocks under each heading, in their order.
 * @throws {Failure} the page has a block without a name, which nothing would run, or lacks one.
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

/** The command line that runs a block, ends at its first failure, and shows on standard error how far it came. */
export function shellLine(block, clone = CLONE_PLACEHOLDER) {
  // A shell ends for no failure before `&&`, so the status is looked at after every line that stands by itself.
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
 * Runs a command line that stays, as in a terminal of its own, while `use` does. Then it gets `options.signal`, and is waited for.
 * `use` is given a function that resolves once the command has printed a pattern.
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
