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
  // A constant varies, or else one field of it does.
  const varying = all(({ type }) => type === "VariableDeclarator").flatMap(({ id, init }) =>
    tunables
      .filter((call) => init !== null && isWithin(call, init))
      .map((call) => ({
        name: id.name,
        field: all(({ type, value }) => type === "Property" && value === call)[0]?.key.name,
      })),
  );
  const later = all((node) => RUNS_LATER.test(node.type) && !node.static);
  return nodes.flatMap(({ node, parent, role }) => {
    const finding = (says) => [{ node, says }];
    if (isMark(node) && node.arguments[0]?.raw?.[0] !== '"')
      return finding(
        "names a mark by an expression, so no run would miss it: write a string in double quotes",
      );
    if (node.type !== "Identifier" || role !== "use") return [];
    if (node.name === "simulator" && parent.optional !== true)
      return finding(
        "uses the simulator without ?., which the shipped bundles would keep: write simulator?.NAME",
      );
    const isRead = ({ field, name }) =>
      name === node.name && (field === undefined || (parent.property?.name ?? field) === field);
    if (varying.some(isRead) && !later.some((one) => isWithin(node, one)))
      return finding(
        `reads the tunable ${node.name} as the module loads, before a seed has chosen its value`,
      );
    return [];
  });
}
