import { diffChars, structuredPatch } from "diff";
import { useMemo } from "preact/hooks";
import { indentedJson, toHex, toText } from "../parts/bytes.js";
import { number } from "../parts/format.js";
import { Escaped } from "../parts/text.js";

const CHANGED_LINES_MAX = 1_000;
const LINE_CHARACTERS_MAX = 2_000;
/** Of a long line, this many unchanged characters are shown on each side of a change. */
const CONTEXT_CHARACTERS = 40;
/** The time for comparing all long lines, character by character. */
const COMPARE_MS = 1_000;

/** Returns both values in the most readable form in which they still differ. */
function comparable(from: string, to: string): readonly [string, string] {
  const [before, after] = [toText(from), toText(to)];
  if (before === null || after === null) return [toHex(from), toHex(to)];
  const [indentedBefore, indentedAfter] = [indentedJson(before), indentedJson(after)];
  if (indentedBefore === null || indentedAfter === null || indentedBefore === indentedAfter)
    return [before, after];
  return [indentedBefore, indentedAfter];
}

/** Returns the parts [start, end) of a long line that differ from its `twin` in the other value, with some context. */
function partsOf(line: string, twin: string, timeout: number): [number, number][] {
  let at = 0;
  while (at < line.length && line[at] === twin[at]) at += 1;
  const rest = { value: line.slice(at), added: true, removed: false };
  const parts: [number, number][] = [];
  // If the lines differ in too much, all from the first change on counts as changed.
  for (const { added, removed, value } of diffChars(twin.slice(at), rest.value, { timeout }) ?? [rest]) {
    const start = Math.max(0, at - CONTEXT_CHARACTERS);
    if (!removed) at += value.length;
    if (!added && !removed) continue;
    const joined = start <= (parts.at(-1)?.[1] ?? -1) ? parts.pop() : undefined;
    parts.push([joined?.[0] ?? start, at + CONTEXT_CHARACTERS]);
  }
  return parts.length > 0 ? parts : [[0, line.length]];
}

/** Returns the lines of a patch, each with the parts to show, or undefined if the values differ too much. */
function linesOf(from: string, to: string) {
  const [before, after] = comparable(from, to);
  const options = { context: 2, maxEditLength: CHANGED_LINES_MAX };
  const patch = structuredPatch("", "", `${before}\n`, `${after}\n`, "", "", options);
  const lines = patch?.hunks.flatMap((hunk, at) => (at === 0 ? hunk.lines : [" ⋯", ...hunk.lines])) ?? [];
  const all = lines.map((line) => ({
    sign: line[0],
    text: line.slice(1).replace(/\r$/, ""),
    hasCr: line.endsWith("\r"),
  }));
  const long = (sign?: string) =>
    all.filter((line) => line.sign === sign && line.text.length > LINE_CHARACTERS_MAX);
  const [removed, added] = [long("-"), long("+")];
  return (
    patch &&
    all.map((line) => {
      // The first long line that was removed is compared with the first that was added, and so on.
      const twin = added[removed.indexOf(line)] ?? removed[added.indexOf(line)];
      const parts = twin && partsOf(line.text, twin.text, COMPARE_MS / (removed.length + added.length));
      return { ...line, parts: parts ?? [[0, line.text.length] as const] };
    })
  );
}

/** The style sheet draws each line's sign and CR, so that a copy of the line has neither. */
export function Difference({ from, to }: { from: string; to: string }) {
  const lines = useMemo(() => linesOf(from, to), [from, to]);
  if (lines === undefined) return <p class="muted padded">The values differ in too many lines to show.</p>;
  if (lines.length === 0) return <p class="muted padded">The values are the same.</p>;
  return (
    <pre class="difference" tabIndex={0}>
      {lines.map(({ hasCr, parts, sign, text }) => {
        const Line = sign === "+" ? "ins" : sign === "-" ? "del" : "span";
        return (
          <Line data-sign={sign} class={hasCr ? "has-cr" : undefined}>
            {parts.map(([start, wanted]) => {
              const end = Math.min(wanted, start + LINE_CHARACTERS_MAX);
              return [
                start > 0 && <span class="escape">from column {number(start + 1)}: </span>,
                <Escaped text={text.slice(start, end)} hasLines />,
                text.length > end && "… ",
              ];
            })}
          </Line>
        );
      })}
    </pre>
  );
}
