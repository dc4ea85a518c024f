// JSON and YAML are both read into this tree, which keeps each value's line and its text as typed.
import { CliError, EXIT, usageError } from "@raftkv/base/command";

export const DEPTH_MAX = 64;
/** A tree takes about 200 bytes of memory for each value. A key in Consul's export has four values. */
const VALUES_MAX = 5_000_000;
/** This limits a file, and also the keys and values that it expands to. */
export const BYTES_MAX = 128 * 1024 * 1024;

/** A "literal" is a number, `true`, `false` or `null`. Unlike a string, it gets no quotes when written as JSON. */
export type Tree = { readonly line: number } & (
  | {
      readonly kind: "string" | "literal";
      readonly text: string;
      /** This is the JSON for a word that only YAML knows, such as `False`. Null means that readers disagree on it. */
      readonly json?: string | null;
    }
  | { readonly kind: "list"; readonly items: Tree[] }
  | { readonly kind: "object"; readonly members: Map<string, Tree> }
);

export type Warn = (text: string) => void;

export const JSON_LITERAL = /^(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)$/;

/** No message quotes a value, because configuration holds passwords. */
export const badLine = (line: number, what: string): CliError =>
  usageError(`line ${line} ${what}`, "BAD_INPUT");

/** Words the warning for an unquoted value that was read as a comment or an anchor, as in `password: #x1`. */
export const looksEmptied = (line: number): string =>
  `line ${line} has an empty value: if what follows the name is the value, put it in quotes`;

export const beyond = (line: number, limit: string): CliError =>
  new CliError("TOO_LARGE", EXIT.refused, `line ${line} goes beyond the limit of ${limit}`);

export const tooDeep = (line: number): CliError => beyond(line, `${DEPTH_MAX} levels of nesting`);

/** Counts what is built from a file, so that aliases and long paths cannot fill the memory. */
export class Extent {
  #values = 0;
  #bytes = 0;

  add(line: number, bytes: number): void {
    if ((this.#values += 1) > VALUES_MAX) throw beyond(line, `${VALUES_MAX} values`);
    if ((this.#bytes += bytes) > BYTES_MAX) throw beyond(line, `${BYTES_MAX >> 20} MiB of keys and values`);
  }
}

export function addMember(members: Map<string, Tree>, name: string, value: Tree): void {
  const earlier = members.get(name);
  if (earlier !== undefined)
    throw badLine(
      value.line,
      `repeats the name ${JSON.stringify(name)} of line ${earlier.line}: keep one of them`,
    );
  members.set(name, value);
}

/** Is called for each scalar within a list, in order. It may return a text to write in the scalar's place. */
type OnScalar = (scalar: Extract<Tree, { text: string }>) => string | void;

/** Returns a scalar as typed, and anything else as JSON whose numbers are as typed. */
export const valueOf = (tree: Tree, onScalar?: OnScalar): string =>
  "text" in tree ? tree.text : jsonOf(tree, onScalar);

function jsonOf(tree: Tree, onScalar: OnScalar | undefined): string {
  if (tree.kind === "list") return `[${tree.items.map((item) => jsonOf(item, onScalar)).join()}]`;
  if (tree.kind === "object")
    return `{${[...tree.members].map(([name, value]) => `${JSON.stringify(name)}:${jsonOf(value, onScalar)}`).join()}}`;
  return onScalar?.(tree) ?? tree.json ?? (tree.kind === "string" ? JSON.stringify(tree.text) : tree.text);
}

/** Picks one of a file's documents, of which Spring has one for each profile. @param wanted counts from 1. */
export function chosenDocument<Document extends { readonly line: number }>(
  documents: readonly Document[],
  wanted: number | null,
): Document | undefined {
  const [, second] = documents;
  if (wanted === null && second !== undefined)
    throw badLine(
      second.line,
      `begins a second document of ${documents.length}: \`config apply\` chooses one with --document N`,
    );
  if (wanted !== null && wanted > documents.length)
    throw usageError(`--document is ${wanted}, but it has only ${documents.length}`, "BAD_INPUT");
  return documents[(wanted ?? 1) - 1];
}

/** A key and its value, as the reader of any format yields them. */
export interface Pair {
  readonly line: number;
  readonly key: string | Buffer;
  readonly value: string | Buffer;
  readonly ttlMs?: number;
}

export const isFolder = (tree: Tree): boolean => tree.kind === "object" && tree.members.size > 0;

/** Gets what JSON and YAML say beyond a key: the value's type, and whether a slash in the name would split it. */
export type OnMember = (member: { path: string; name: string; tree: Tree; isSplit: boolean }) => void;

/**
 * Turns nested objects into keys such as `a/b`. A list stays one value, because with a key for each item, importing a
 * shorter list later would leave old items behind.
 */
export function* pathsOf(tree: Tree, warn: Warn, onMember?: OnMember, path = ""): Generator<Pair> {
  const onScalar: OnScalar = ({ json, line }) => {
    if (json === null)
      warn(`line ${line} has a value in a list that is stored as text, though YAML may mean another type`);
  };
  if (tree.kind !== "object")
    throw badLine(
      tree.line,
      `begins a ${tree.kind === "list" ? "list" : "single value"}, not an object of names and values`,
    );
  for (const [name, value] of tree.members) {
    // `a/b` comes back as one name if `a` has a value beside it.
    const sibling = tree.members.get(name.split("/", 1)[0] ?? "");
    const isSplit = name.includes("/") && (sibling === undefined || isFolder(sibling) || isFolder(value));
    onMember?.({ path: path + name, name, tree: value, isSplit });
    if (isFolder(value)) yield* pathsOf(value, warn, onMember, `${path}${name}/`);
    else yield { line: value.line, key: path + name, value: valueOf(value, onScalar) };
  }
}
