// Finds the places where a program can plant a small bug, and rewrites a module so that each bug can be switched on.
import { execFileSync } from "node:child_process";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { parseAst } from "rolldown/parseAst";
import { CITED } from "../rule-names.mjs";

/**
 * @typedef {object} Site
 * @property {string} file The path from the root of the checkout.
 * @property {number} line
 * @property {string} change Such as `has: a < b → <=`. It is unique in its file, and does not depend on lines.
 */

const PACKAGES = ["client", "etcd", "fsm", "node", "raft", "store"];
const MOVED = { "<": "<=", "<=": "<", ">": ">=", ">=": ">" };
const SWAPPED = { some: "every", every: "some" };
const LEAVES = /^(?:Return|Throw|Break|Continue)Statement$/;

/** Recognizes the code that runs only in the simulator: its calls, and the waits for its lags. */
const isForSimulator = (node, code) =>
  /^simulator\?\.|^\w*[lL]ag !== undefined$/.test(
    code.slice(node.start, Math.min(node.end, node.start + 40)),
  );
const isJunction = (node) => node.type === "LogicalExpression" && node.operator !== "??";

/** Returns the constant that takes the place of `node` if it is a single condition, and otherwise null. */
function droppedValue(node, parent) {
  if (isJunction(node)) return null;
  if (isJunction(parent)) return parent.operator === "&&";
  if (parent.test !== node || !/^(?:IfStatement|ConditionalExpression)$/.test(parent.type)) return null;
  // A guard or a special case is forgotten, whereas an optional step is always taken.
  const { alternate, consequent } = parent;
  const last = consequent.type === "BlockStatement" ? consequent.body.at(-1) : consequent;
  return alternate === null && !LEAVES.test(last?.type);
}

/** Returns the file's sites in order, and its text with a call of probe.mjs at each. `idOf` numbers them. */
export function probe(file, code, idOf = () => 0) {
  const [sites, edits, counts] = [[], [], new Map()];
  const edit = (from, text, to = from) => edits.push({ from, to, text });
  const add = ({ start, end }, owner, becomes) => {
    const text = `${owner}: ${code.slice(start, end).replaceAll(/\s+/g, " ")} → ${becomes}`;
    counts.set(text, (counts.get(text) ?? 0) + 1);
    const change = counts.get(text) === 1 ? text : `${text} (${counts.get(text)})`;
    return idOf(sites.push({ file, line: code.slice(0, start).split("\n").length, change }) - 1);
  };
  const visit = (node, parent, outer) => {
    if (isForSimulator(node, code)) return;
    const isNamed = /^(?:MethodDefinition|FunctionDeclaration)$/.test(node.type);
    const owner = (isNamed ? (node.key ?? node.id).name : null) ?? outer;
    const { callee, left, operator, right } = node;
    let closing = "";
    const dropped = droppedValue(node, parent);
    if (dropped !== null) {
      const id = add(node, owner, dropped);
      edit(node.start, `(__probe.isOn(${id}) ? ${dropped} : __probe.condition(${id}, ${dropped}, `);
      closing = "))";
    }
    if (node.type === "BinaryExpression" && Object.hasOwn(MOVED, operator)) {
      const at = code.indexOf(operator, left.end);
      edit(node.start, `__probe.bound(${add(node, owner, MOVED[operator])}, "${operator}", `);
      edit(at, ",", at + operator.length);
      closing += ")";
    } else if (node.type === "BinaryExpression" && "+-".includes(operator) && right.value === 1) {
      edit(right.start, `__probe.either(${add(node, owner, `${operator} 0`)}, 1, 0)`, right.end);
    } else if (node.type === "CallExpression" && Object.hasOwn(SWAPPED, callee.property?.name)) {
      const { end, name, start } = callee.property;
      const method = `[__probe.either(${add(callee, owner, SWAPPED[name])}, "${name}", "${SWAPPED[name]}")]`;
      edit(callee.optional ? start : start - 1, method, end);
    }
    for (const child of Object.values(node).flat()) if (child?.type !== undefined) visit(child, node, owner);
    if (closing !== "") edit(node.end, closing);
  };
  visit(parseAst(code, { lang: "ts" }), {}, "top");
  let [text, done] = ["", 0];
  for (const { from, text: put, to } of edits.sort((one, other) => one.from - other.from)) {
    text += code.slice(done, from) + put;
    done = to;
  }
  return { sites, code: text + code.slice(done) };
}

/** @returns {Site[]} all sites in the source files that cite a rule. A site's number is its index. */
export function sitesOf(root) {
  return PACKAGES.map((name) => join("packages", name, "src"))
    .flatMap((folder) =>
      readdirSync(join(root, folder), { recursive: true }).map((name) => join(folder, name)),
    )
    .filter((file) => file.endsWith(".ts"))
    .sort()
    .flatMap((file) => {
      const code = readFileSync(join(root, file), "utf8");
      return code.search(CITED) === -1 ? [] : probe(file, code).sites;
    });
}

/** Returns the sites of the product's files that have changed since `commit`. Those on changed lines have `isChanged`. */
export function sitesSince(root, commit) {
  const paths = ["packages/*/src/*.ts", ":!packages/console"];
  const args = ["diff", "-U0", "-M", "--no-prefix", "--no-color", commit, "--", ...paths];
  const diff = execFileSync("git", args, { cwd: root, encoding: "utf8", maxBuffer: Infinity });
  return [...diff.matchAll(/^\+{3} (packages\/.+)\n((?:[-+@\\].*\n)+)/gm)].flatMap(([, file, hunks]) => {
    const added = [...hunks.matchAll(/^@@ \S+ \+(\d+)(?:,(\d+))?/gm)];
    const isChanged = (line) => added.some(([, from, count = 1]) => line >= from && line - from < count);
    const { sites } = probe(file, readFileSync(join(root, file), "utf8"));
    return sites.map((site) => ({ ...site, isChanged: isChanged(site.line) }));
  });
}
