// A seed chooses its own value for each constant that the source declares with `tunable`.
import { parseAst } from "rolldown/parseAst";
import type { ESTree } from "rolldown/utils";

/** Rewrites a module so that each `tunable(…)` also hands the simulator a function that sets its constant. */
export function withSetters(code: string): string {
  const edits: { start: number; end: number; text: string }[] = [];
  const visit = (value: ESTree.Node | null, path: string): void => {
    if (value?.type === "TSAsExpression" || value?.type === "TSSatisfiesExpression")
      visit(value.expression, path);
    else if (value?.type === "ObjectExpression") {
      for (const field of value.properties)
        if (field.type === "Property" && field.key.type === "Identifier")
          visit(field.value, `${path}.${field.key.name}`);
    } else if (value?.type === "CallExpression" && "name" in value.callee && value.callee.name === "tunable")
      edits.push({ ...value.callee, text: `__simulator.tunable(($) => (${path} = $))` });
  };
  for (const statement of parseAst(code, { lang: "ts" }).body) {
    const declared = statement.type === "ExportNamedDeclaration" ? statement.declaration : statement;
    if (declared?.type !== "VariableDeclaration") continue;
    const count = edits.length;
    for (const { id, init } of declared.declarations) if (id.type === "Identifier") visit(init, id.name);
    const { kind, start } = declared;
    if (edits.length > count) edits.splice(count, 0, { start, end: start + kind.length, text: "let" });
  }
  return edits.reduceRight((all, { end, start, text }) => all.slice(0, start) + text + all.slice(end), code);
}
