// Asks the compiler for the calls and options of the client library, so that a new one is listed without anybody's help.
import { join, relative } from "node:path";
import { ROOT } from "@raftkv/kit/sim";
import { API, SignatureKind, SymbolFlags } from "typescript/unstable/sync";
import type { Checker, Symbol as Declared, Type } from "typescript/unstable/sync";

const CLIENT = join(ROOT, "packages/client");
const CALLABLE = SymbolFlags.Method | SymbolFlags.GetAccessor;
/** A program passes these along without writing their fields. */
const OPAQUE = new Set(["Operation", "JobOperation", "Queue", "Schema", "Stm"]);

/** An exported function, or an exported type that has methods. */
export interface Owner {
  readonly name: string;
  readonly file: string;
  readonly isFunction: boolean;
}

export interface Surface {
  readonly owners: Owner[];
  readonly calls: Set<string>;
  /**
   * Each option, and each word that an option or argument may be, with the uses that count for it. An option is named
   * after its declaration, so the calls that share `RequestOptions` share one `timeoutMs`.
   */
  readonly options: Map<string, Set<string>>;
}

export function readSurface(): Surface {
  const api = new API({ cwd: CLIENT });
  try {
    const config = join(CLIENT, "tsconfig.json");
    const project = api.updateSnapshot({ openProjects: [config] }).getProject(config);
    const file = project?.program.getSourceFile(join(CLIENT, "src/index.ts"));
    const module = file && project?.checker.getSymbolAtLocation(file);
    if (project === undefined || module === undefined) throw new Error(`the compiler did not open ${config}`);
    const { checker } = project;
    const surface: Surface = { owners: [], calls: new Set(), options: new Map() };
    for (const exported of checker.getExportsOfModule(module))
      readExport(checker, surface, checker.getAliasedSymbol(exported));
    return surface;
  } finally {
    api.close();
  }
}

function readExport(checker: Checker, surface: Surface, symbol: Declared): void {
  if (!isOurs(symbol)) return;
  const isFunction = (symbol.flags & SymbolFlags.Function) !== 0;
  const members = isFunction ? [symbol] : membersOf(checker, checker.getDeclaredTypeOfSymbol(symbol));
  const calls = members.filter(({ flags }) => isFunction || flags & CALLABLE);
  const file = relative(ROOT, symbol.declarations[0]?.path ?? "");
  if (calls.length > 0) surface.owners.push({ name: symbol.name, file, isFunction });

  const readValue = (type: Type | undefined, name: string, use: string): void => {
    const add = (option: string, how: string): unknown =>
      surface.options.set(option, (surface.options.get(option) ?? new Set<string>()).add(how));
    if (type === undefined || checker.isTupleType(type) || OPAQUE.has(type.getSymbol()?.name ?? "")) return;
    if (type.isUnionType()) for (const one of type.getTypes()) readValue(one, name, use);
    else if (type.isStringLiteralType()) add(`${name}="${type.value}"`, `${use}="${type.value}"`);
    else if (type.isTypeReference() && checker.isArrayType(type))
      readValue(checker.getTypeArguments(type)[0], name, use);
    else if (!((type.getSymbol()?.flags ?? 0) & SymbolFlags.Class))
      for (const field of membersOf(checker, type)) {
        // A `Pick` of such a type has no name of its own.
        if (OPAQUE.has(declarerOf(field) ?? "")) continue;
        const option = `${declarerOf(field) ?? name}.${field.name}`;
        const given = checker.getTypeOfSymbol(field);
        // A switch counts only when it is on, unless it can only be turned off.
        const isOff = given?.isBooleanLiteralType() === true && checker.typeToString(given) === "false";
        add(option, `${use}.${field.name}${isOff ? "=false" : ""}`);
        readValue(given, option, `${use}.${field.name}`);
      }
  };
  for (const member of calls) {
    // The name of a well-known symbol is like `__@asyncIterator@12`.
    const call = isFunction ? symbol.name : `${symbol.name}.${member.name.replace(/^__@|@\d+$/g, "")}`;
    surface.calls.add(call);
    const type = checker.getTypeOfSymbol(member) as Type;
    for (const signature of checker.getSignaturesOfType(type, SignatureKind.Call))
      for (const [at, parameter] of signature.getParameters().entries())
        readValue(checker.getTypeOfSymbol(parameter), `${call}(${parameter.name})`, `${call} ${at}`);
  }
}

function isOurs({ declarations }: Declared): boolean {
  return declarations.every(({ path }) => path.startsWith(join(CLIENT, "src")));
}

function membersOf(checker: Checker, type: Type): Declared[] {
  if (!type.isObjectType() && !type.isIntersectionType()) return [];
  return checker.getPropertiesOfType(type).filter((member) => {
    const isPrivate = member.name.includes("#") || /^__@[A-Z]/.test(member.name);
    return (
      !isPrivate && isOurs(member) && !member.getJsDocTags(checker).some(({ name }) => name === "internal")
    );
  });
}

/** Returns the name of the interface or type alias that declares a field, or null if the field is in an argument. */
function declarerOf({ declarations }: Declared): string | null {
  for (let node = declarations[0]?.resolve()?.parent; node !== undefined; node = node.parent) {
    const { name } = node as { readonly name?: { readonly text: string } };
    if (name !== undefined) return /^[A-Z]/.test(name.text) ? name.text : null;
  }
  return null;
}
