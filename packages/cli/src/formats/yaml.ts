import { Composer, Lexer, LineCounter, Parser, isAlias, isMap, isScalar } from "yaml";
import type { Alias, CST, ParsedNode, Scalar, YAMLMap } from "yaml";
import {
  DEPTH_MAX,
  Extent,
  JSON_LITERAL,
  addMember,
  badLine,
  chosenDocument,
  looksEmptied,
  tooDeep,
} from "./tree.js";
import type { Tree } from "./tree.js";

const TAG_MESSAGE =
  "has a tag that raftkv cannot resolve: write the value itself, in quotes if it begins with !";
const BOOLEAN = /^(?:True|TRUE|False|FALSE)$/;
const NULL = /^(?:~|Null|NULL|)$/;
/** Some or all YAML readers take these for a boolean or a number, such as `no`, `0755` and `.5`, but JSON has no such form. */
const DOUBTFUL =
  /^(?:yes|no|on|off|[+-]?(?:\d[\d_]*(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?|0[xob][\da-f]+|[+-]?\.inf|\.nan)$/i;
/** Some YAML readers take these for a date or a time, or for a number of base 60. */
const DATE_OR_BASE_60 =
  /^(?:\d{4}-\d\d?-\d\d?(?:[Tt ][\d:.]*\d ?(?:Z|[+-][\d:]*\d)|[Tt ][\d:.]*\d)?|[+-]?[1-9][\d_]*(?::[0-5]?\d)+)$/;
/** These tags make a scalar mean what it would mean without quotes. */
const LITERAL_TAG = /:(?:int|float|bool|null)$/;
/** Any other tag, such as `!vault` or `!include`, means that the text is not the value. */
const PLAIN_TAG = /^(?:!|tag:yaml\.org,2002:(?:str|int|float|bool|null|timestamp|map|seq|merge))$/;

/** Parses one document with the failsafe schema, in which `no` and `01234` are text. */
export function parseYaml(text: string, warn: (text: string) => void, document: number | null = null): Tree {
  const lines = new LineCounter();
  const lineAt = (at: number): number => lines.linePos(at).line;
  const documents: { line: number; contents: ParsedNode }[] = [];
  // The library's own search for repeated keys takes quadratic time.
  const composer = new Composer({ schema: "failsafe", uniqueKeys: false });
  for (const { contents, errors } of composer.compose(tokensOf(text, lines), true, text.length)) {
    const [error] = errors;
    if (error !== undefined) {
      const line = lineAt(error.pos[0]);
      if (error.code === "TAG_RESOLVE_FAILED") throw badLine(line, TAG_MESSAGE);
      // The library's message may go on with a part of the value.
      throw badLine(line, `is not YAML: ${error.message.split(/: | \\/)[0]}`);
    }
    if (contents === null || (isScalar(contents) && contents.source === "")) continue;
    documents.push({ line: lineAt(contents.range[0]), contents });
  }
  const root = chosenDocument(documents, document);
  if (root === undefined) return { kind: "object", line: 1, members: new Map() };
  return new Converter(lineAt, warn).tree(root.contents, root.line, 1);
}

/** Drives the parser token by token, because `parseAllDocuments` needs gigabytes for a file of brackets. */
function* tokensOf(text: string, lines: LineCounter): Generator<CST.Token> {
  const parser = new Parser(lines.addNewLine);
  lines.addNewLine(0);
  for (const lexeme of new Lexer().lex(text)) {
    yield* parser.next(lexeme);
    // The stack also holds the document and a scalar.
    if (parser.stack.length > DEPTH_MAX + 2) throw tooDeep(lines.lineStarts.length);
  }
  yield* parser.end();
}

/** Returns what a text means without quotes. */
export function untypedScalar(text: string, line = 1): Extract<Tree, { text: string }> {
  if (JSON_LITERAL.test(text)) return { kind: "literal", line, text };
  const scalar = { kind: "string", line, text } as const;
  if (BOOLEAN.test(text)) return { ...scalar, json: text.toLowerCase() };
  if (NULL.test(text)) return { ...scalar, json: "null" };
  return DOUBTFUL.test(text) || DATE_OR_BASE_60.test(text) ? { ...scalar, json: null } : scalar;
}

/** Converts the library's nodes to a `Tree`. It resolves aliases and merge keys, and limits size and depth. */
class Converter {
  readonly #lineAt: (at: number) => number;
  readonly #warn: (text: string) => void;
  /** Counts the bytes and values converted so far, and enforces their limits. */
  readonly #extent = new Extent();
  readonly #anchors = new Map<string, Tree>();

  constructor(lineAt: (at: number) => number, warn: (text: string) => void) {
    this.#warn = warn;
    this.#lineAt = lineAt;
  }

  tree(node: ParsedNode | null, line: number, depth: number): Tree {
    if (node === null) return { kind: "string", line, text: "", json: "null" };
    if (isAlias(node)) return this.#resolve(node, line, depth);
    if (!PLAIN_TAG.test(node.tag ?? "!")) throw badLine(line, TAG_MESSAGE);
    this.#count(line, isScalar(node) ? node.source : "", depth);
    const tree = this.#convert(node, line, depth);
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, tree);
    return tree;
  }

  #resolve(alias: Alias.Parsed, line: number, depth: number): Tree {
    const tree = this.#anchors.get(alias.source);
    if (tree === undefined)
      throw badLine(
        line,
        "has an alias without a whole anchor before it: put text that begins with * in quotes",
      );
    this.#countCopy(tree, line, depth);
    return { ...tree, line };
  }

  #count(line: number, text: string, depth: number): void {
    this.#extent.add(line, text.length);
    if (depth > DEPTH_MAX + 1) throw tooDeep(line);
  }

  /** An alias shares its anchor's tree, but counts towards the limits like a copy. */
  #countCopy(tree: Tree, line: number, depth: number, name = ""): void {
    this.#count(line, "text" in tree ? name + tree.text : name, depth);
    if (tree.kind === "list") for (const item of tree.items) this.#countCopy(item, line, depth + 1);
    if (tree.kind === "object")
      for (const [inner, member] of tree.members) this.#countCopy(member, line, depth + 1, inner);
  }

  #convert(node: Exclude<ParsedNode, Alias.Parsed>, line: number, depth: number): Tree {
    if (isScalar(node)) return this.#scalar(node, line);
    if (isMap(node)) return { kind: "object", line, members: this.#members(node, depth + 1) };
    const items = node.items.map((item) => this.tree(item, this.#lineAt(item.range[0]), depth + 1));
    return { kind: "list", line, items };
  }

  #scalar(node: Scalar.Parsed, line: number): Tree {
    const text = node.source;
    if (LITERAL_TAG.test(node.tag ?? "")) return untypedScalar(text, line);
    if (node.type !== "PLAIN") return { kind: "string", line, text };
    // YAML takes a no-break space for a letter, so one in place of a space would silently change the paths.
    if (/^(?:-|\w[\w.-]*:)?\u00a0/.test(text))
      throw badLine(
        this.#lineAt(node.range[0]),
        "has a no-break space, as if copied from a page: type a plain one",
      );
    // An unquoted value that begins with & or # is read as an anchor or a comment, which leaves the value empty.
    const mayHaveLostValue = node.anchor !== undefined || /^\S/.test(node.comment ?? "");
    if (text === "" && mayHaveLostValue) this.#warn(looksEmptied(line));
    return node.tag === undefined ? untypedScalar(text, line) : { kind: "string", line, text };
  }

  #members({ items }: YAMLMap.Parsed, depth: number): Map<string, Tree> {
    const members = new Map<string, Tree>();
    const mergeSources: Tree[] = [];
    for (const { key, value } of items) {
      const line = this.#lineAt(key.range[0]);
      const name = this.tree(key, line, depth);
      const tree = this.tree(value, line, depth);
      if (!("text" in name))
        throw badLine(line, "has a name that is not text: put a template's {{ }} in quotes");
      if (name.text !== "<<" || !isScalar(key) || key.type !== "PLAIN") addMember(members, name.text, tree);
      // The first source wins. PyYAML lets a later `<<` win, and other readers refuse it.
      else if (mergeSources.unshift(tree) > 1)
        this.#warn(`line ${line} repeats <<, and wins over the earlier one: write <<: [*winner, *other]`);
    }
    for (const source of mergeSources.flatMap((tree) => (tree.kind === "list" ? tree.items : [tree]))) {
      if (source.kind !== "object") throw badLine(source.line, "merges something that is not a mapping");
      for (const [name, tree] of source.members) if (!members.has(name)) members.set(name, tree);
    }
    return members;
  }
}
