import { structuredPatch } from "diff";
import { useMemo } from "preact/hooks";
import { indentedJson, toHex, toText } from "../parts/bytes.js";
import { number } from "../parts/format.js";
import { Escaped } from "../parts/text.js";

const CHANGED_LINES_MAX = 1_000;
const LINE_CHARACTERS_MAX = 2_000;
/** Of a long line, this many unchanged characters are shown on each side of its change. */
const CONTEXT_CHARACTERS = 40;

/** Returns both values in the most readable form in which they still differ. */
function comparable(from: string, to: string): readonly [string, string] {
  const [before, after] = [toText(from), toText(to)];
  if (before === null || after === null) return [toHex(from), toHex(to)];
  const [indentedBefore, indentedAfter] = [indentedJson(before), indentedJson(after)];
  if (indentedBefore === null || indentedAfter === null || indentedBefore === indentedAfter)
    return [before, after];
  return [indentedBefore, indentedAfter];
}

/** Returns the part [start, end) of a patch's line to show. It leaves out a long beginning that has not changed. */
function partOf(line: string, lines: readonly string[]): [number, number] {
  const beginning = (line.startsWith("+") ? "-" : "+") + line.slice(1, LINE_CHARACTERS_MAX / 2);
  const isLong = beginning.length < line.length && !line.startsWith(" ");
  const twin = isLong ? lines.find((other) => other.startsWith(beginning)) : undefined;
  if (twin === undefined) return [1, LINE_CHARACTERS_MAX];
  let [start, end] = [1, line.length];
  while (start < end && line[start] === twin[start]) start += 1;
  while (start < end && line[end - 1] === twin[twin.length - line.length + end - 1]) end -= 1;
  return [start - CONTEXT_CHARACTERS, Math.min(end + CONTEXT_CHARACTERS, start + LINE_CHARACTERS_MAX)];
}

export function Difference({ from, to }: { from: string; to: string }) {
  const patch = useMemo(() => {
    const [before, after] = comparable(from, to);
    return structuredPatch("", "", `${before}\n`, `${after}\n`, "", "", {
      context: 2,
      maxEditLength: CHANGED_LINES_MAX,
    });
  }, [from, to]);
  if (patch === undefined) return <p class="muted padded">The values differ in too many lines to show.</p>;
  if (patch.hunks.length === 0) return <p class="muted padded">The values are the same.</p>;
  const lines = patch.hunks.flatMap((hunk, at) => (at === 0 ? hunk.lines : [" ⋯", ...hunk.lines]));
  return (
    <pre class="difference" tabIndex={0}>
      {lines.map((line) => {
        const Line = line.startsWith("+") ? "ins" : line.startsWith("-") ? "del" : "span";
        const [start, end] = partOf(line, lines);
        return (
          <Line>
            {line.charAt(0)} {start > 1 && <span class="escape">from column {number(start)}: </span>}
            <Escaped text={line.slice(start, end)} hasLines />
            {line.length > end && "…"}
          </Line>
        );
      })}
    </pre>
  );
}
