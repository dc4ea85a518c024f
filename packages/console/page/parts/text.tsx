import { useMemo, useState } from "preact/hooks";
import { download, indentedJson, toArray, toHex, toLossyText, toText, withoutSplitEnd } from "./bytes.js";
import { size } from "./format.js";

/** These characters would be invisible or would reorder their neighbours. The two joiners belong to ordinary words. */
const HIDDEN = /((?:(?!\p{Join_Control})[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}])+)/u;
const HIDDEN_IN_LINES = /((?:(?![\p{Join_Control}\n\t]|\r\n)[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}])+)/u;
const NAMED: Readonly<Record<string, string>> = { "\n": "\\n", "\r": "\\r", "\t": "\\t" };
/** A browser takes seconds to lay out much more than this. */
const SHOWN = { characters: 100_000, bytes: 16_384 };

function escapeOf(character: string): string {
  const code = character.codePointAt(0) ?? 0;
  const isByte = code < 0x80 || (code >= 0xdc80 && code <= 0xdcff);
  return (
    NAMED[character] ??
    (isByte ? `\\x${(code & 0xff).toString(16).padStart(2, "0")}` : `\\u{${code.toString(16)}}`)
  );
}

/** Shows a text of the user's, with marked escapes in place of control characters and of bytes that are not UTF-8. */
export function Escaped({ text, hasLines = false }: { text: string; hasLines?: boolean }) {
  const pieces = text.split(hasLines ? HIDDEN_IN_LINES : HIDDEN);
  return (
    <bdi dir="ltr">
      {pieces.map((piece, at) =>
        at % 2 === 0 ? piece : <span class="escape">{Array.from(piece, escapeOf).join("")}</span>,
      )}
    </bdi>
  );
}

/** `of` is the length of the whole, if `bytes` is only its beginning. */
export function Text({ bytes, of = bytes.length }: { bytes: string; of?: number }) {
  return (
    <Escaped text={of > bytes.length ? `${toLossyText(withoutSplitEnd(bytes))}…` : toLossyText(bytes)} />
  );
}

/** Shows a key or a prefix among other text. */
export function Name({ bytes }: { bytes: string }) {
  return (
    <span class="mono">
      <Text bytes={bytes} />
    </span>
  );
}

type Form = "JSON" | "Text" | "Bytes";

/** Shows a value in the form that suits it, and lets the user choose another. */
export function Value({ bytes }: { bytes: string }) {
  const [chosen, choose] = useState<Form | null>(null);
  const { text, json } = useMemo(() => {
    const decoded = toText(bytes);
    return { text: decoded, json: decoded === null ? null : indentedJson(decoded) };
  }, [bytes]);
  const suited = json !== null ? "JSON" : text !== null ? "Text" : "Bytes";
  const form = chosen === null || (chosen === "JSON" && json === null) ? suited : chosen;
  const [shown, isCut] = useMemo(() => {
    if (form === "Bytes") return [hexDump(bytes.slice(0, SHOWN.bytes)), bytes.length > SHOWN.bytes];
    const whole = (form === "JSON" ? json : text) ?? toLossyText(bytes.slice(0, SHOWN.bytes));
    const isLong = whole.length > SHOWN.characters || (text === null && bytes.length > SHOWN.bytes);
    return [<Escaped text={whole.slice(0, SHOWN.characters)} hasLines />, isLong];
  }, [bytes, form]);
  return (
    <div class="value">
      <div class="bar">
        <div class="choice" role="group" aria-label="Show the value as">
          {(["Text", "JSON", "Bytes"] as const).map((each) => (
            <button
              key={each}
              aria-pressed={each === form}
              disabled={each === "JSON" && json === null}
              onClick={() => choose(each)}
            >
              {each}
            </button>
          ))}
        </div>
        <span class="muted grow">
          {size(bytes.length)}
          {isCut && ", of which the beginning is shown"}
        </span>
        <button onClick={() => download("value", [toArray(bytes)])}>Download</button>
      </div>
      <pre tabIndex={0} class={form === "Bytes" ? "unwrapped" : undefined}>
        {bytes === "" ? <span class="muted">The value is empty.</span> : shown}
      </pre>
    </div>
  );
}

function hexDump(bytes: string): string {
  const lineOf = (row: string, at: number): string =>
    `${at.toString(16).padStart(6, "0")}  ${toHex(row).padEnd(48)} ${row.replace(/[^ -~]/g, ".")}\n`;
  return bytes.replace(/.{1,16}/gs, lineOf);
}
