import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { API, SignatureKind, SymbolFlags } from "typescript/unstable/sync";
import type { Checker, Signature, Symbol as Declared, Type } from "typescript/unstable/sync";
import { ROOT } from "../build.js";
import type { Build } from "../build.js";
import { Facts } from "./facts.js";

/** Matches raftkv's own declarations. Members inherited from types such as `Error` are not part of its API. */
const OUR_FILE = /\/packages\/[^/]+\/dist\/(?!.*\/node_modules\/)/;

/** Records the types, members, arguments and options of every entry point, as the compiler sees them. */
export function typeFacts(build: Build): Facts {
  const folder = mkdtempSync(join(tmpdir(), "raftkv-types-"));
  const api = new API({ cwd: folder });
  try {
    const config = join(folder, "tsconfig.json");
    const compilerOptions = {
      strict: true,
      module: "nodenext",
      lib: ["es2023"],
      types: ["node"],
      typeRoots: [join(ROOT, "node_modules", "@types")],
    };
    const files = build.entryPoints.map(({ types }) => types);
    writeFileSync(config, JSON.stringify({ compilerOptions, files }));
    const project = api.updateSnapshot({ openProjects: [config] }).getProject(config);
    if (project === undefined) throw new Error(`the compiler did not open ${config}`);
    const reader = new DeclarationReader(project.checker);
    for (const { specifier, types } of build.entryPoints) {
      const file = project.program.getSourceFile(types);
      const module = file === undefined ? undefined : project.checker.getSymbolAtLocation(file);
      if (module === undefined) throw new Error(`${types} is no module`);
      for (const symbol of project.checker.getExportsOfModule(module)) reader.read(specifier, symbol);
    }
    return reader.facts;
  } finally {
    api.close();
    rmSync(folder, { recursive: true, force: true });
  }
}

class DeclarationReader {
  readonly facts = new Facts();
  readonly #checker: Checker;

  constructor(checker: Checker) {
    this.#checker = checker;
  }

  read(specifier: string, exported: Declared): void {
    const checker = this.#checker;
    const symbol = exported.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    const subject = `${specifier} ${exported.name}`;
    if (symbol.flags & SymbolFlags.Type) {
      this.facts.add(specifier, [exported.name]);
      this.#readMembers(subject, checker.getDeclaredTypeOfSymbol(symbol));
    }
    const value = symbol.flags & SymbolFlags.Value ? checker.getTypeOfSymbol(symbol) : undefined;
    if (value === undefined) return;
    this.#readCalls(`${subject}()`, value);
    this.#readMembers(symbol.flags & SymbolFlags.Class ? `${subject} static` : subject, value);
  }

  #readMembers(subject: string, type: Type): void {
    if (type.isUnionType()) {
      const texts = type.getTypes().flatMap((one) => (one.isStringLiteralType() ? `"${one.value}"` : []));
      this.facts.add(subject, texts);
    }
    for (const member of this.#membersOf(type)) {
      this.facts.add(subject, [nameOf(member)]);
      const method = member.flags & SymbolFlags.Method ? this.#checker.getTypeOfSymbol(member) : undefined;
      if (method !== undefined) this.#readCalls(`${subject}.${nameOf(member)}()`, method);
    }
  }

  /**
   * `2` means a call with two arguments, `2.lease` a field of the second argument, and `2.lease?` an optional field.
   */
  #readCalls(subject: string, type: Type): void {
    for (const signature of this.#checker.getSignaturesOfType(type, SignatureKind.Call)) {
      this.facts.add(subject, argumentCounts(signature).map(String));
      for (const [at, parameter] of signature.getParameters().entries()) {
        const given = this.#checker.getTypeOfSymbol(parameter);
        // Callers pass class instances along without constructing their members, so those are not recorded.
        if (given === undefined || (given.getSymbol()?.flags ?? 0) & SymbolFlags.Class) continue;
        for (const field of this.#membersOf(given)) {
          const word = `${at + 1}.${nameOf(field)}`;
          this.facts.add(subject, field.flags & SymbolFlags.Optional ? [word, `${word}?`] : [word]);
        }
      }
    }
  }

  /** Returns the public members of a type, or of all alternatives of a union. */
  #membersOf(type: Type): Declared[] {
    if (type.isUnionType()) return type.getTypes().flatMap((one) => this.#membersOf(one));
    if (!type.isObjectType() && !type.isIntersectionType()) return [];
    return this.#checker.getPropertiesOfType(type).filter((member) => {
      if (member.name.includes("#") || member.name === "prototype") return false;
      // The members of a mapped type have no declaration.
      if (!member.declarations.every(({ path }) => OUR_FILE.test(path))) return false;
      return !member.getJsDocTags(this.#checker).some(({ name }) => name === "internal");
    });
  }
}

/** Normalizes a well-known symbol such as `__@asyncIterator@12`, whose number changes in every run. */
function nameOf({ name }: Declared): string {
  return name.replace(/^.*?@(\w+)@\d+$/, "[$1]");
}

/** Returns every allowed number of arguments. A rest parameter counts as one optional argument. */
function argumentCounts(signature: Signature): number[] {
  const parameters = signature.getParameters().map(({ valueDeclaration }) => valueDeclaration?.resolve());
  const required = parameters.filter((node) => {
    const { questionToken, dotDotDotToken } = (node ?? {}) as {
      questionToken?: unknown;
      dotDotDotToken?: unknown;
    };
    return questionToken === undefined && dotDotDotToken === undefined;
  }).length;
  return Array.from({ length: parameters.length - required + 1 }, (_, more) => required + more);
}
