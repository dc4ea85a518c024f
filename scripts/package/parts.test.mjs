import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { manifestOf } from "../install.mjs";
import { codeFiles, importsOf, packageNameOf, partsIn, withRelativeImports } from "./parts.mjs";

describe("imports between the parts of raftkv", () => {
  const exports = {
    ".": { types: "./dist/index.d.ts", default: "./dist/index.js" },
    "./pem": { types: "./dist/tls/pem.d.ts", default: "./dist/tls/pem.js" },
    "./package.json": "./package.json",
  };
  const parts = [{ folder: "packages/b", manifest: { name: "@x/b", exports } }];
  const rewrite = (text, file = "packages/a/dist/main.js") => withRelativeImports(text, file, parts);

  it("become relative in every form, by what the package exports", () => {
    for (const form of [
      'import { a } from "%";',
      "} from '%';",
      'export * from "%";',
      'import "%";',
      'import a from "%";',
      'import type * as A from "%";',
      'const { a } = await import("%"); // later',
      'await import(\n  "%")',
      'export declare const a: import("%").A;',
      'require("%")',
      'import.meta.resolve("%")',
    ]) {
      const of = (specifier) => form.replace("%", specifier);
      expect(rewrite(of("@x/b"))).to.equal(of("../../b/dist/index.js"));
      expect(rewrite(of("@x/b/pem"))).to.equal(of("../../b/dist/tls/pem.js"));
      expect(rewrite(of("@x/b/package.json"))).to.equal(of("../../b/package.json"));
    }
  });

  it("count from the file that has them", () => {
    const text = 'import "@x/b";';
    expect(rewrite(text, "packages/a/dist/x/y.d.ts")).to.equal('import "../../../b/dist/index.js";');
    expect(rewrite(text, "packages/b/dist/y.js")).to.equal('import "./index.js";');
  });

  it("leave other packages, other texts and the examples in comments as they are", () => {
    const text = [
      'import a from "@x/bc"; import b from "ws"; import c from "./b.js";',
      'Symbol.for("@x/b"); resolve("@x/b"); say(`it comes from "@x/b"`);',
      '/**\n * import { a } from "@x/b";\n */',
      '  // import("@x/b")',
    ].join("\n");
    expect(rewrite(text)).to.equal(text);
  });

  it("are refused where the path is not exported", () => {
    expect(() => rewrite('import "@x/b/inner";')).to.throw("main.js imports @x/b/inner, which @x/b does not");
  });
});

describe("the root's package.json", () => {
  const root = manifestOf(".");
  const parts = partsIn(".");
  const libraries = { ...root.dependencies, ...root.optionalDependencies };
  const outside = (field) =>
    parts
      .flatMap(({ manifest }) => Object.entries(manifest[field] ?? {}))
      .filter(([, range]) => !range.startsWith("workspace:"));
  const asLines = (entries) => [...new Set(entries.map((entry) => entry.join("@")))];

  it("has the libraries of the parts in their versions, and no others", () => {
    const needed = [...outside("dependencies"), ...outside("optionalDependencies")];
    expect(asLines(Object.entries(libraries))).to.have.members(asLines(needed));
  });

  it("bundles a library, and none with dependencies, which npm pack would leave behind", () => {
    expect(root.bundleDependencies).to.not.have.length(0);
    for (const name of root.bundleDependencies)
      expect(manifestOf(join("node_modules", name))).to.not.have.any.keys(
        "dependencies",
        "optionalDependencies",
      );
  });

  it("has the types that the parts are compiled with, and nothing that only pnpm understands", () => {
    const types = outside("devDependencies").filter(([name]) => name.startsWith("@types/"));
    expect(asLines(Object.entries(root.devDependencies))).to.include.members(asLines(types));
    expect(JSON.stringify(root)).to.not.match(/"(?:workspace|link|catalog):/);
  });

  it("has the libraries of the console's page, which an install from git bundles", () => {
    const { devDependencies } = parts.find(({ manifest }) => manifest.name === "@raftkv/console").manifest;
    const libraries = Object.entries(devDependencies).filter(([name]) => !/^@raftkv\/|^axe-core$/.test(name));
    expect(asLines(Object.entries(root.devDependencies))).to.include.members(asLines(libraries));
  });

  it("has the version and the engines of every part", () => {
    for (const { manifest } of parts)
      expect([manifest.version, manifest.engines], manifest.name).to.deep.equal([root.version, root.engines]);
  });

  it("leads to what the parts export", () => {
    const file = (name, path, kind) => {
      const { folder, manifest } = parts.find((part) => part.manifest.name === name);
      return `./${join(folder, manifest.exports[path][kind])}`;
    };
    const entry = (name, path) => ({
      types: file(name, path, "types"),
      default: file(name, path, "default"),
    });
    const bundled = (paths) => ({ ...paths, default: paths.default.replace("dist", "dist/bundle") });
    expect(root.exports).to.deep.equal({
      ".": bundled(entry("@raftkv/client", ".")),
      "./adapters": bundled(entry("@raftkv/client", "./adapters")),
      "./embed": entry("@raftkv/cli", "./embed"),
      "./http": entry("@raftkv/http", "."),
      "./node": bundled(entry("@raftkv/server", ".")),
      "./testing": bundled(entry("@raftkv/server", "./testing")),
      "./package.json": "./package.json",
    });
  });

  it("lends no library to a part that does not declare it, although Node.js would find it there", () => {
    const undeclared = parts.flatMap((part) => {
      const { name: own, dependencies, peerDependencies } = part.manifest;
      const declared = [own, ...Object.keys({ ...dependencies, ...peerDependencies })];
      return codeFiles(part).flatMap((file) =>
        importsOf(readFileSync(file, "utf8"))
          .filter((name) => !/^(?:\.|node:)/.test(name) && !declared.includes(packageNameOf(name)))
          .map((name) => `${file}: ${name}`),
      );
    });
    expect(undeclared).to.deep.equal([]);
  });
});
