// Reads what a user can reach from the declarations of a laid-out package. TypeScript 7 has no stable API, so this
// follows the imports and exports itself.
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { parseSync } from "rolldown/utils";
import { manifestOf } from "../install.mjs";

function* nodesIn(node) {
  if (node.type !== undefined) yield node;
  for (const child of Object.values(node))
    if (typeof child === "object" && child !== null) yield* nodesIn(child);
}

/** One `.d.ts` file. `locals` and `exports` map a name to a function that finds its declarations. */
class Declarations {
  locals = new Map();
  exports = new Map();
  starred = [];

  constructor(file, open) {
    this.text = readFileSync(file, "utf8");
    const { program, comments } = parseSync(file, this.text);
    this.comments = comments;
    for (const statement of program.body) {
      const from = statement.source?.value;
      const other = () => open(join(dirname(file), from.replace(/\.js$/, ".d.ts")));
      const imported = (name) => () => (from.startsWith(".") ? other().exported(name) : []);
      if (statement.type === "ExportAllDeclaration") this.starred.push(other);
      else if (statement.type === "ImportDeclaration")
        for (const one of statement.specifiers) this.locals.set(one.local.name, imported(one.imported?.name));
      else if (statement.specifiers?.length > 0)
        for (const { local, exported } of statement.specifiers)
          this.exports.set(exported.name, from ? imported(local.name) : () => this.local(local.name));
      else this.#declare(statement);
    }
  }

  #declare(statement) {
    const node = statement.declaration ?? statement;
    const name = (node.declarations?.[0] ?? node).id?.name;
    if (name === undefined) return;
    const overloads = [...this.local(name), { name, node, start: statement.start, file: this }];
    this.locals.set(name, () => overloads);
    if (node !== statement) this.exports.set(name, () => overloads);
  }

  local(name) {
    return this.locals.get(name)?.() ?? [];
  }

  exported(name) {
    return this.exports.get(name)?.() ?? this.starred.flatMap((other) => other().exported(name));
  }

  exportedNames() {
    return [...this.exports.keys(), ...this.starred.flatMap((other) => other().exportedNames())];
  }

  /** Returns the doc comment that ends just before `start`, or "". */
  commentAt(start) {
    const comment = this.comments.findLast(({ end }) => end <= start);
    return comment && this.text.slice(comment.end, start).trim() === "" ? comment.value : "";
  }
}

function describe({ name, node, start, file }, exported) {
  const references = [...nodesIn(node)].flatMap((inner) => {
    const named = inner.typeName ?? inner.exprName ?? inner.superClass ?? inner.expression;
    return file.local((inner.computed ? inner.key : named)?.name);
  });
  const members = (node.body?.body ?? []).filter(
    ({ accessibility, key }) => !accessibility && key?.type !== "PrivateIdentifier",
  );
  return {
    name,
    comment: file.commentAt(start),
    text: file.text.slice(start, node.end),
    members: members.map((member) => ({
      name: `${name}.${member.key.name ?? member.key.value ?? member.key.property.name}`,
      comment: file.commentAt(member.start),
    })),
    hiddenTypes: references.filter((one) => !exported.has(one)).map((one) => one.name),
  };
}

/** Describes each declaration that an entry point exports. `hiddenTypes` are the ones it names that none exports. */
export function publicNames(root) {
  const files = new Map();
  const open = (file) => files.get(file) ?? files.set(file, new Declarations(file, open)).get(file);
  const entries = Object.values(manifestOf(root).exports).flatMap(({ types }) =>
    types === undefined ? [] : open(join(root, types)),
  );
  const exported = new Set(
    entries.flatMap((entry) => entry.exportedNames().flatMap((name) => entry.exported(name))),
  );
  return [...exported].map((declaration) => describe(declaration, exported));
}
