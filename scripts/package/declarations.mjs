// Removes what only our own packages may use from the declarations that are shipped. The compiler's `stripInternal`
// cannot do that: the packages compile against each other's declarations, and a class without a declared constructor
// looks as if anybody could create it.

/**
 * Matches a doc comment that begins with `@internal`, and the member or function after it. The compiler indents the
 * inner lines of a declaration, so it ends with the first semicolon on a line that is not indented further.
 */
const INTERNAL =
  /^( *)\/\*\*[\s*]*@internal\b(?:(?!\*\/)[^])*\*\/\n\1(?=\S)(.*;|.*\n(?:\1 .*\n|\1\S.*[^;\n]\n)*\1\S.*;)\n/gm;

/** Only here do public types have internal members. Elsewhere, declarations name each other's, and would break. */
const WITH_PUBLIC_TYPES = /packages\/(?:client|launcher|server)\/dist\/|packages\/node\/dist\/settings\//;

/** Returns a declaration file without its internal members and overloads. An internal constructor becomes private. */
export function withoutInternals(text, file) {
  if (!WITH_PUBLIC_TYPES.test(file)) return text;
  return text.replace(INTERNAL, (whole, indent, declaration) => {
    if (declaration.startsWith("constructor(")) return `${indent}private constructor();\n`;
    if (declaration.startsWith("protected constructor(")) return `${indent}protected constructor();\n`;
    // Other declarations may name an internal type, and no entry point exports one.
    return indent === "" && !declaration.startsWith("export declare function ") ? whole : "";
  });
}
