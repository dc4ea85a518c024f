import { printParseErrorCode, visit } from "jsonc-parser";
import { DEPTH_MAX, Extent, addMember, badLine, tooDeep } from "./tree.js";
import type { Tree } from "./tree.js";

/** Parses JSON, with the comments and trailing commas that editors allow. `JSON.parse` would round the numbers. */
export function parseJson(text: string, firstLine = 1): Tree {
  const extent = new Extent();
  const roots: Tree[] = [];
  const open: Tree[] = [{ kind: "list", line: firstLine, items: roots }];
  let name = "";
  const add = (tree: Tree): void => {
    extent.add(tree.line, 0);
    const parent = open.at(-1);
    if (parent?.kind === "object") addMember(parent.members, name, tree);
    else if (parent?.kind === "list") parent.items.push(tree);
    if (!("text" in tree) && open.push(tree) > DEPTH_MAX + 1) throw tooDeep(tree.line);
  };
  visit(
    text,
    {
      onObjectBegin: (_at, _length, line) =>
        add({ kind: "object", line: firstLine + line, members: new Map() }),
      onArrayBegin: (_at, _length, line) => add({ kind: "list", line: firstLine + line, items: [] }),
      onObjectEnd: () => void open.pop(),
      onArrayEnd: () => void open.pop(),
      onObjectProperty: (property) => void (name = property),
      onLiteralValue(value: unknown, at, length, line) {
        if (typeof value === "string") add({ kind: "string", line: firstLine + line, text: value });
        else add({ kind: "literal", line: firstLine + line, text: text.slice(at, at + length) });
      },
      onError(code, at, _length, line, column) {
        const words = printParseErrorCode(code)
          .replaceAll(/\B[A-Z]/g, " $&")
          .toLowerCase();
        const cause = at < text.length ? words : "it ends too early";
        throw badLine(firstLine + line, `is not JSON at column ${column + 1}: ${cause}`);
      },
    },
    { allowTrailingComma: true },
  );
  return roots[0] as Tree;
}
