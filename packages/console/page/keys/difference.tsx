import { structuredPatch } from "diff";
import { useMemo } from "preact/hooks";
import { indentedJson, toHex, toText } from "../parts/bytes.js";
import { Escaped } from "../parts/text.js";

const CHANGED_LINES_MAX = 1_000;
const LINE_CHARACTERS_MAX = 2_000;

/** Returns both values in the most readable form in which they still differ. */
function comparable(from: string, to: string): readonly [string, string] {
  const [before, after] = [toText(from), toText(to)];
  if (before === null || after === null) return [toHex(from), toHex(to)];
  const [indentedBefore, indentedAfter] = [indentedJson(before), indentedJson(after)];
  if (indentedBefore === null || indentedAfter === null || indentedBefore === indentedAfter)
    return [before, after];
  return [indentedBefore, indentedAfter];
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
        return (
          <Line>
            {line.charAt(0)} <Escaped text={line.slice(1, LINE_CHARACTERS_MAX)} hasLines />
            {line.length > LINE_CHARACTERS_MAX && "…"}
          </Line>
        );
      })}
    </pre>
  );
}
