// Keys have no types, so the file that `config watch` or `show` writes may differ from the one that was applied.
import { parseJson } from "./json.js";
import type { Pair, Tree } from "./tree.js";
import { isTyped } from "./write.js";

/** YAML readers take this for a date or a time, and digits with colons for a number. */
const DATE_OR_BASE_60 = /^(?:\d{4}-\d\d?-\d\d?(?:[Tt ].*)?|[+-]?[1-9][\d_]*(?::[0-5]?\d)+)$/;

/** No advice quotes a value, because configuration holds passwords. */
function changeOf(tree: Tree, value: string): string | null {
  const isText = !isTyped(value, parseJson);
  if (tree.kind === "string" && tree.json === undefined) {
    if (tree.isPlain === true && DATE_OR_BASE_60.test(value))
      return "as text, not as a date or a number: put it in quotes, and let the program parse it";
    return isText ? null : "without its quotes, so not as text: remove the quotes if no text is meant";
  }
  if (!isText) return null;
  if (!("text" in tree)) return "as text, not as a list: remove its control characters";
  if (typeof tree.json === "string")
    return `as text: write ${tree.json}, or put it in quotes if text is meant`;
  return "as text: write true, false or a number in its shortest form of up to 15 digits, or put it in quotes if text is meant";
}

/** Returns a warning for each way in which a setting will not come back as it was written. */
export function roundTripDoubts({ key, line, value, written }: Pair): string[] {
  if (written === undefined) return [];
  const nesting = written.hasSlash
    ? "nested at each slash of its name: nest it in the file, or rename it"
    : null;
  return [changeOf(written.tree, String(value)), nesting].flatMap((change) =>
    change === null
      ? []
      : [`line ${line}: a program's JSON or YAML file gets ${JSON.stringify(String(key))} ${change}`],
  );
}
