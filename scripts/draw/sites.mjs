// Finds the places where a program can plant a small bug, and rewrites a module so that each bug can be switched on.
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

const PACKAGES = ["client", "fsm", "node"];
const MOVED = { "<": "<=", "<=": "<", ">": ">=", ">=": ">" };
const SWAPPED = { some: "every", every: "some" };
const LEAVES = /^(?:Return|Throw|Break|Continue)Statement$/;

/** Recognizes the `if` statements that the simulator's patches add to the sources. */
const isPatchedIn = ({ consequent, start }, code) =>
  code.startsWith("if (lagMs > 0)", start) || code.startsWith("__simulator.mark", consequent.start);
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

/** Returns the file's sites in order, and its text with a call of probe.mjs at each. They are numbered from `firstId`. */
export function probe(file, code, firstId = 0) {
  const [sites, edits, counts] = [[], [], new Map()];
  const edit = (from, text, to = from) => edits.push({ from, to, text });
  const add = ({ start, end }, owner, becomes) => {
    const text = `${owner}: ${code.slice(start, end).replaceAll(/\s+/g, " ")} → ${becomes}`;
    counts.set(text, (counts.get(text) ?? 0) + 1);
    const change = counts.get(text) === 1 ? text : `${text} (${counts.get(text)})`;
    return firstId + sites.push({ file, line: code.slice(0, start).split("\n").length, change }) - 1;
  };
  const visit = (node, parent, outer) => {
    if (node.type === "IfStatement" && isPatchedIn(node, code)) return;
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
  visit(parseAst(code, { lang: file.endsWith(".ts") ? "ts" : "js" }), {}, "top");
  let [text, done] = ["", 0];
  for (const { from, text: put, to } of edits.sort((one, other) => one.from - other.from)) {
    text += code.slice(done, from) + put;
    done = to;
  }
  return { sites, code: text + code.slice(done) };
}

/** Probes another form of a source file. Sites are matched by their order, so their number must agree. */
export function reprobe(file, text, { count, firstId }) {
  const { code, sites } = probe(file, text, firstId);
  if (sites.length !== count) throw new Error(`${file} has ${sites.length} sites instead of ${count}`);
  return code;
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
