// `JSON.parse` would block the user's server for half a second on a megabyte of brackets, only to build a value that
// nobody needs. This scanner accepts the same texts (RFC 8259) in one pass, and builds nothing.

const byteOf = (character: string): number => character.charCodeAt(0);
const QUOTE = byteOf('"');
const BACKSLASH = byteOf("\\");
const COMMA = byteOf(",");
const COLON = byteOf(":");
const OPEN_ARRAY = byteOf("[");
const CLOSE_ARRAY = byteOf("]");
const OPEN_OBJECT = byteOf("{");
const CLOSE_OBJECT = byteOf("}");
const SPACE = byteOf(" ");
const TAB = byteOf("\t");
const LINE_FEED = byteOf("\n");
const RETURN = byteOf("\r");
const ESCAPE = /\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/y;
const SCALAR = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null/y;
const INVALID = -1;

/** Returns whether `json` is valid. Reports the bounds of each element of an array, or of any other value as a whole. */
export function scanJson(json: Buffer, onMessage: (start: number, end: number) => void): boolean {
  /** The regular expressions need a string, and Latin-1 keeps its offsets equal to those in `json`. */
  const text = json.toString("latin1");
  /** The closing bracket of each container that is open. */
  const closers: number[] = [];
  let at = afterSpace(json, 0);
  /** A "message" is a value that is reported: an element of the outermost array, or else the whole text. */
  const messageDepth = json[at] === OPEN_ARRAY ? 1 : 0;
  let messageStart = at;
  // Each round begins at a value, or within an object at the name before it.
  for (;;) {
    const isInObject = closers.at(-1) === CLOSE_OBJECT;
    if (isInObject) at = afterName(json, text, at);
    if (at === INVALID) return false;
    if (closers.length === messageDepth) messageStart = at;

    // Skip the value. A container that is not empty is only entered, and the next round reads its first value.
    const byte = json[at];
    if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) {
      const closer = byte === OPEN_ARRAY ? CLOSE_ARRAY : CLOSE_OBJECT;
      at = afterSpace(json, at + 1);
      if (json[at] !== closer) {
        closers.push(closer);
        continue;
      }
      at += 1;
    } else {
      at = byte === QUOTE ? afterString(json, text, at) : after(SCALAR, text, at);
      if (at === INVALID) return false;
    }

    // Leave each container that ends with this value, until a comma or the end of the text follows.
    for (;;) {
      if (closers.length === messageDepth) onMessage(messageStart, at);
      at = afterSpace(json, at);
      if (closers.length === 0) return at === json.length;
      if (json[at] === COMMA) break;
      if (json[at] !== closers.pop()) return false;
      at += 1;
    }
    at = afterSpace(json, at + 1);
  }
}

// Each `after…` function returns the position after the token that starts at `from`, or INVALID if it is malformed.
function afterSpace(json: Buffer, from: number): number {
  for (let at = from; ; at += 1) {
    const byte = json[at];
    if (byte !== SPACE && byte !== LINE_FEED && byte !== TAB && byte !== RETURN) return at;
  }
}

function afterName(json: Buffer, text: string, from: number): number {
  if (json[from] !== QUOTE) return INVALID;
  const end = afterString(json, text, from);
  if (end === INVALID) return INVALID;
  const colon = afterSpace(json, end);
  return json[colon] === COLON ? afterSpace(json, colon + 1) : INVALID;
}

function afterString(json: Buffer, text: string, from: number): number {
  for (let at = from + 1; at !== INVALID;) {
    const byte = json[at];
    if (byte === undefined || byte < SPACE) break;
    if (byte === QUOTE) return at + 1;
    at = byte === BACKSLASH ? after(ESCAPE, text, at) : at + 1;
  }
  return INVALID;
}

function after(token: RegExp, text: string, from: number): number {
  token.lastIndex = from;
  return token.test(text) ? token.lastIndex : INVALID;
}
