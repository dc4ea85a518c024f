// The product's calls to the simulator work only in the forms that the bundlers recognize.

const RUNS_LATER = /^(?:Function(?:Declaration|Expression)|ArrowFunctionExpression|PropertyDefinition)$/;

const isWithin = (inner, outer) => outer.start <= inner.start && inner.end <= outer.end;
const isMark = ({ callee }) => callee?.object?.name === "simulator" && callee.property.name === "mark";
const hasSmallValues = ({ arguments: given, callee }) =>
  callee?.name === "tunable" && given[1]?.elements?.length > 0;

/** Returns `{ node, says }` for each misuse. `nodes` are those of a module, each with its `parent` and its `role`. */
export function simulatorFindings(nodes) {
  const all = (test) => nodes.map(({ node }) => node).filter(test);
  const tunables = all(hasSmallValues);
  const varying = all((node) => node.type === "VariableDeclarator" && tunables.includes(node.init));
  const later = all((node) => RUNS_LATER.test(node.type) && !node.static);
  return nodes.flatMap(({ node, parent, role }) => {
    const finding = (says) => [{ node, says }];
    if (isMark(node) && typeof node.arguments[0]?.value !== "string")
      return finding("names a mark by an expression, so no run would miss it: write a string");
    if (node.type !== "Identifier" || role !== "use") return [];
    if (node.name === "simulator" && parent.optional !== true)
      return finding(
        "uses the simulator without ?., which the shipped bundles would keep: write simulator?.NAME",
      );
    if (varying.some(({ id }) => id.name === node.name) && !later.some((one) => isWithin(node, one)))
      return finding(
        `reads the tunable ${node.name} as the module loads, before a seed has chosen its value`,
      );
    return [];
  });
}
