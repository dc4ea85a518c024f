import { hasPrefix, invisibleStart } from "../input/key-arguments.js";
import { LONG_DURATION, longDurationOf } from "../input/duration.js";
import { signedNumberOf, whyNoLeaseId } from "../input/numbers.js";
import { textOf } from "../output/output.js";
import { RELATIONS, TARGETS, badTxn } from "./plan.js";
import type { ComparePlan, Keys, OperationPlan, Relation, TxnPlan } from "./plan.js";

// The text form of a transaction, as in etcdctl. Empty lines separate the compares, the operations to run if all
// compares hold, and the operations to run otherwise.
//
//   version("seat/12") = "0"
//
//   put seat/12 alice
//
//   get seat/12

const ESCAPES: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", '"': '"', "\\": "\\" };
const QUOTED = /"(?:[^"\\]|\\.)*"|'[^']*'/su.source;
/** An unquoted word. It may contain a single quote (`it's`), but no double quote, which is probably a typo. */
const BARE = /[^\s"'][^\s"]*/u.source;
const WORD = new RegExp(`${QUOTED}|${BARE}`, "gsu");
const LINE = new RegExp(`^(?:(?:${QUOTED}|${BARE})(?:\\s+|$))*$`, "su");
/** Captures the four parts of `TARGET(KEY) RELATION OPERAND`. */
const COMPARE = new RegExp(
  `^(\\w+)\\(\\s*(${QUOTED}|[^\\s"')][^\\s")]*)\\s*\\)\\s*(!=|=|<|>)\\s*(${QUOTED}|${BARE})$`,
  "su",
);

/** Unquotes a word. Double quotes support \n, \r, \t, \", \\ and \xHH, and single quotes are literal. */
function bytesOfWord(word: string, where: string): Buffer {
  if (word.startsWith("'")) return Buffer.from(word.slice(1, -1));
  if (!word.startsWith('"')) return Buffer.from(word);
  const parts: Buffer[] = [];
  for (const [part] of word.slice(1, -1).matchAll(/\\x[0-9A-Fa-f]{2}|\\.|[^\\]+/gsu)) {
    const escape = part.startsWith("\\") ? (part[1] ?? "") : null;
    if (escape === null) parts.push(Buffer.from(part));
    else if (part.length === 4) parts.push(Buffer.from(part.slice(2), "hex"));
    else {
      const text = ESCAPES[escape];
      if (text === undefined)
        throw badTxn(where, `${part} is not a valid escape: use \\n \\r \\t \\" \\\\ \\xHH`);
      parts.push(Buffer.from(text));
    }
  }
  return Buffer.concat(parts);
}

function numberOfWord(what: string, word: string, where: string): number {
  const text = bytesOfWord(word, where).toString();
  const value = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(value)) return value;
  throw badTxn(where, `${what} is "${text}", but must be a whole number`);
}

function leaseOfWord(what: string, word: string, where: string): number {
  const refusal = whyNoLeaseId(what, bytesOfWord(word, where).toString());
  if (refusal !== null) throw badTxn(where, refusal);
  return numberOfWord(what, word, where);
}

function durationOfWord(what: string, word: string, where: string): number {
  const text = bytesOfWord(word, where).toString();
  const value = longDurationOf(text);
  if (value === null) throw badTxn(where, `${what} is "${text}", but must be ${LONG_DURATION}`);
  return value;
}

function compareOf(line: string, where: string): ComparePlan {
  const match = COMPARE.exec(line);
  const [, name = "", key = "", relation = "", operand = ""] = match ?? [];
  const target = Object.hasOwn(TARGETS, name) ? TARGETS[name as keyof typeof TARGETS] : null;
  if (match === null || target === null) {
    const [first = ""] = line.split(/\s/u, 1);
    if (Object.hasOwn(SYNTAX_BY_OPERATION, first))
      throw badTxn(
        where,
        `${first} is in the compares section: put an empty line before it, even if there are no compares`,
      );
    throw badTxn(
      where,
      `${line} is not a compare: expected TARGET("KEY") RELATION "OPERAND", with a target of value, version, create, mod or lease ` +
        `and a relation of ${Object.keys(RELATIONS).join(" ")}`,
    );
  }
  const facts = { keys: bytesOfWord(key, where), relation: relation as Relation };
  if (target === "value") return { ...facts, target, operand: bytesOfWord(operand, where) };
  const read = target === "lease" ? leaseOfWord : numberOfWord;
  return { ...facts, target, operand: read("the operand", operand, where) };
}

/** An operation's arguments: the positional ones (`bytes`), the options without a value, and those with one. */
interface Words {
  readonly bytes: readonly Buffer[];
  readonly flags: ReadonlySet<string>;
  readonly numbers: ReadonlyMap<string, number>;
}

const TAKES_NUMBER = new Set(["--lease", "--limit", "--ttl"]);
/** etcdctl's names for our options. */
const OTHER_NAMES: Readonly<Record<string, string>> = { "--prev-kv": "--prev" };
/** `words` is the least and the greatest number of positional arguments. */
const SYNTAX_BY_OPERATION: Readonly<
  Record<string, { usage: string; options: readonly string[]; words: readonly [number, number] }>
> = {
  put: {
    usage: "put KEY VALUE [--lease ID] [--prev] [--ttl TIME]",
    options: ["--lease", "--ttl", "--prev"],
    words: [2, 2],
  },
  incr: { usage: "incr KEY [BY] [--ttl TIME]", options: ["--ttl"], words: [1, 2] },
  append: { usage: "append STREAM RECORD…", options: [], words: [2, Infinity] },
  get: {
    usage: "get KEY [END] [--prefix | --from-key] [--limit N] [--keys-only] [--count-only]",
    options: ["--prefix", "--from-key", "--limit", "--keys-only", "--count-only"],
    words: [1, 2],
  },
  del: {
    usage: "del KEY [END] [--prefix | --from-key] [--prev]",
    options: ["--prefix", "--from-key", "--prev"],
    words: [1, 2],
  },
};

function wordsOf(
  rawWords: readonly string[],
  usage: string,
  options: readonly string[],
  where: string,
): Words {
  const bytes: Buffer[] = [];
  const flags = new Set<string>();
  const numbers = new Map<string, number>();
  for (let at = 0; at < rawWords.length; at++) {
    const word = rawWords[at] ?? "";
    if (!word.startsWith("--")) {
      bytes.push(bytesOfWord(word, where));
      continue;
    }
    const [spelled = "", ...rest] = word.split("=");
    const name = OTHER_NAMES[spelled] ?? spelled;
    const takesNumber = TAKES_NUMBER.has(name);
    // A value on a boolean option is rejected, so that `--prefix=false` is not read as `--prefix`.
    if (!options.includes(name) || (rest.length > 0 && !takesNumber))
      throw badTxn(where, `${word} is not allowed here: ${usage}`);
    if (!takesNumber) flags.add(name);
    else {
      const read = name === "--ttl" ? durationOfWord : name === "--lease" ? leaseOfWord : numberOfWord;
      numbers.set(name, read(name, rest.length > 0 ? rest.join("=") : (rawWords[++at] ?? ""), where));
    }
  }
  return { bytes, flags, numbers };
}

function keysOf({ bytes, flags }: Words, where: string): Keys {
  const [start = Buffer.alloc(0), end] = bytes;
  // --prefix is redundant, and so ignored, beside an END that itself begins with KEY.
  const isPrefix = flags.has("--prefix") && (end === undefined || !hasPrefix(end, start));
  const rangeSelectors = [end !== undefined, isPrefix, flags.has("--from-key")];
  if (rangeSelectors.filter(Boolean).length > 1)
    throw badTxn(where, "give one of END, --prefix and --from-key");
  if (isPrefix) return { prefix: start };
  if (flags.has("--from-key")) return { start };
  if (end === undefined) return start;
  if (Buffer.compare(start, end) >= 0) throw badTxn(where, "END must come after KEY");
  return { start, end };
}

function operationOf(line: string, where: string): OperationPlan {
  if (!LINE.test(line)) throw badTxn(where, 'a quote is not closed, or is inside a word: write "a \\" b"');
  const [name = "", ...rawWords] = line.match(WORD) ?? [];
  const syntax = Object.hasOwn(SYNTAX_BY_OPERATION, name) ? SYNTAX_BY_OPERATION[name] : undefined;
  if (syntax === undefined)
    throw badTxn(where, `${name} is not an operation: use put, get, del, incr or append`);
  const words = wordsOf(rawWords, syntax.usage, syntax.options, where);
  const [least, most] = syntax.words;
  if (words.bytes.length < least || words.bytes.length > most) {
    throw badTxn(where, `wrong number of arguments for ${name}: expected ${syntax.usage}`);
  }
  const [key = Buffer.alloc(0), value = Buffer.alloc(0)] = words.bytes;
  const previous = words.flags.has("--prev");
  const ttlMs = words.numbers.get("--ttl") ?? 0;
  switch (name) {
    case "put":
      return { op: "put", key, value, lease: words.numbers.get("--lease") ?? 0, ttlMs, previous };
    case "incr": {
      const by = words.bytes.length === 1 ? 1 : signedNumberOf(value.toString());
      if (by === null) throw badTxn(where, `BY is "${value.toString()}", but must be a whole number`);
      return { op: "incr", key, by, ttlMs };
    }
    case "append": {
      const stream = textOf(key);
      if (stream === null) throw badTxn(where, "the name of the stream is not UTF-8 text");
      return { op: "append", stream, records: words.bytes.slice(1) };
    }
    case "get":
      return {
        op: "get",
        keys: keysOf(words, where),
        limit: words.numbers.get("--limit") ?? 0,
        order: "ascending",
        keysOnly: words.flags.has("--keys-only"),
        countOnly: words.flags.has("--count-only"),
      };
    default: {
      // A quoted END starts with its quote here, and so is taken as it is.
      const doubt = invisibleStart(
        rawWords.filter((word) => !word.startsWith("--"))[1] ?? "",
        key.toString(),
      );
      if (doubt !== null) throw badTxn(where, `END ${doubt}: remove it, or put END in quotes`);
      return { op: "del", keys: keysOf(words, where), previous };
    }
  }
}

/** @throws {CliError} BAD_INPUT, with the line number. */
export function parseTxnText(text: string): TxnPlan {
  const compares: ComparePlan[] = [];
  const branches: [OperationPlan[], OperationPlan[]] = [[], []];
  let section = 0;
  for (const [index, raw] of text.split("\n").entries()) {
    const line = raw.trim();
    const where = `line ${index + 1}`;
    if (line === "") section += 1;
    else if (section === 0) compares.push(compareOf(line, where));
    else if (section <= 2) branches[section - 1]?.push(operationOf(line, where));
    else throw badTxn(where, "too many sections: expected compares, then and else, separated by empty lines");
  }
  return { compares, then: branches[0], else: branches[1] };
}
