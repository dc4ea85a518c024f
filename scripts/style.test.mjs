import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "chai";
import { writeReferences } from "./boundaries.mjs";
import { packagesIn } from "./package/parts.mjs";
import { styleProblems } from "./style.mjs";

const ROOT = fileURLToPath(new URL("..", import.meta.url));
const PACKAGES = packagesIn(ROOT).map(({ folder }) => basename(folder));

describe("the style check", () => {
  let root = "";
  const put = (path, content) => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content);
  };
  const change = (path, edit) => {
    const content = JSON.parse(readFileSync(join(root, path), "utf8"));
    edit(content);
    put(path, JSON.stringify(content));
  };
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "raftkv-style-test-"));
    for (const name of PACKAGES) {
      for (const file of ["package.json", "tsconfig.json"]) {
        const path = join("packages", name, file);
        mkdirSync(join(root, dirname(path)), { recursive: true });
        cpSync(join(ROOT, path), join(root, path));
      }
    }
    mkdirSync(join(root, "packages/raft/src/core"), { recursive: true });
    cpSync(
      join(ROOT, "packages/raft/src/core/tsconfig.json"),
      join(root, "packages/raft/src/core/tsconfig.json"),
    );
    put("docs/internals/rules.md", readFileSync(join(ROOT, "docs/internals/rules.md")));
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  it("has nothing to say of this repository's packages as they are wired", () => {
    expect(styleProblems(root)).to.deep.equal([]);
  });

  const broken = {
    "a dependency on a package of the tests": [
      "packages/raft/package.json",
      (content) => (content.dependencies["@raftkv/checker"] = "workspace:*"),
      /packages\/raft depends on a package of ours that is not in packages/,
    ],
    "a project reference that is no dependency": [
      "packages/raft/tsconfig.json",
      (content) => content.references.push({ path: "../node" }),
      /packages\/raft\/tsconfig\.json has other references/,
    ],
    "paths that go round the boundaries": [
      "packages/fsm/tsconfig.json",
      (content) => {
        content.compilerOptions.paths = { "@raftkv/node": ["../node/src"] };
      },
      /packages\/fsm\/tsconfig\.json: "paths"/,
    ],
    "a core that sees Node.js": [
      "packages/raft/src/core/tsconfig.json",
      (content) => {
        content.compilerOptions.types = ["node"];
      },
      /must have "types": \[\]/,
    ],
    "a core that sees the browser": [
      "packages/raft/src/core/tsconfig.json",
      (content) => content.compilerOptions.lib.push("dom"),
      /must have "lib": \["es2023"\]/,
    ],
  };
  for (const [what, [path, edit, message]] of Object.entries(broken)) {
    it(`names ${what}`, () => {
      change(path, edit);
      const problems = styleProblems(root);
      expect(problems).to.have.length(1);
      expect(problems[0]).to.match(message);
    });
  }

  it("names a new dependency until its reference is written", () => {
    change("packages/raft/package.json", (content) => (content.dependencies["@raftkv/http"] = "workspace:*"));
    expect(styleProblems(root)).to.have.length(1);
    writeReferences(root);
    expect(styleProblems(root)).to.deep.equal([]);
    const { references } = JSON.parse(readFileSync(join(root, "packages/raft/tsconfig.json"), "utf8"));
    expect(references.map(({ path }) => path)).to.deep.equal(["src/core", "../base", "../http"]);
  });

  const lines = {
    "// oxlint-disable-next-line no-restricted-imports -- I know better": /switches off an import boundary/,
    "// oxlint-disable-next-line eqeqeq": /switches off lint without/,
    "/* eslint-disable */": /switches off lint without/,
    'import type { Node } from "@raftkv/node";': /has no such dependency/,
    'await import("../../raft/dist/index.js");': /only by name/,
    "// @ts-ignore": /switches off the compiler/,
    "// TODO: later": /leaves something for later/,
  };
  for (const [line, message] of Object.entries(lines)) {
    it(`names the line ${line}`, () => {
      put("packages/store/src/a.ts", `\n${line}\n`);
      const problems = styleProblems(root);
      expect(problems).to.have.length(1);
      expect(problems[0])
        .to.match(/^packages\/store\/src\/a\.ts:2 /)
        .and.to.match(message);
    });
  }

  it("takes a switched-off rule that says why", () => {
    put("packages/store/src/a.ts", "// oxlint-disable-next-line eqeqeq -- null and undefined are one here\n");
    expect(styleProblems(root)).to.deep.equal([]);
  });

  it("names compiled output among the sources", () => {
    put("packages/store/src/a.ts", "");
    put("packages/store/src/a.d.ts", "");
    put("packages/store/src/b.js", "");
    put("packages/store/src/by-hand.d.ts", "");
    const named = styleProblems(root).map((problem) => problem.split(" ", 1)[0]);
    expect(named).to.have.members(["packages/store/src/a.d.ts", "packages/store/src/b.js"]);
  });

  describe("of rules that are cited", () => {
    // The names are assembled here so that this file does not cite them itself.
    const [raft, log, store, machine, client, etcd, auth, runtime] = "RWSFCEAJ"
      .split("")
      .map((letter) => `${letter}97`);
    const undefinedAt = (where, name) =>
      `${where} cites ${name}, which docs/internals/rules.md does not define`;

    for (const [path, line, name] of [
      ["packages/raft/src/core/a.ts", `// One vote a term (R5, ${raft}).`, raft],
      ["packages/store/test/deep/a.test.ts", `it("returns to D (${store})", () => {});`, store],
      ["packages/raft/test/core/scripts/a.txt", `# R1-${raft}`, raft],
      ["tests/power-loss/src/shim.c", `/* ${log}: synced first */`, log],
      ["docs/decisions/0009-a.md", `| a | \`${machine}\` |`, machine],
      ["README.md", `See ${client}.`, client],
      ["packages/etcd/src/a.ts", `// See ${etcd}.`, etcd],
      ["packages/fsm/src/a.ts", `// See ${auth}.`, auth],
      ["contrib/systemd/a@.service", `# W1/${runtime}`, runtime],
    ]) {
      it(`names one that the page does not define, in ${path}`, () => {
        put(path, `\n${line}\n`);
        expect(styleProblems(root)).to.deep.equal([undefinedAt(`${path}:2`, name)]);
      });
    }

    it("takes a row of the page for a definition, and no other mention there", () => {
      put("packages/raft/src/a.ts", `// ${raft} ${log}\n`);
      put("docs/internals/rules.md", `| ${raft} | It holds. | Because of ${log}. |\r\n| ${store} | | |\r\n`);
      expect(styleProblems(root)).to.have.members([
        undefinedAt("packages/raft/src/a.ts:1", log),
        undefinedAt("docs/internals/rules.md:1", log),
        undefinedAt("docs/internals/rules.md:2", store),
      ]);
    });

    it("names a rule that is defined twice, and a page that is gone", () => {
      put("docs/internals/rules.md", "| R1 | One thing. | Why. |\n| R1 | Another. | Why. |\n");
      expect(styleProblems(root)).to.deep.equal(["docs/internals/rules.md:2 defines R1 a second time"]);
      rmSync(join(root, "docs/internals/rules.md"));
      expect(styleProblems(root)).to.deep.equal(["docs/internals/rules.md is missing"]);
    });

    it("takes nothing else for a rule, and reads nothing that was built or installed", () => {
      put(
        "packages/raft/src/a.ts",
        `// V8, C0, W3C, 0x${machine}, %${client}, #${client}, ${raft}_MAX, a${log}\n`,
      );
      for (const folder of ["dist", "dist-test", "node_modules"]) put(`packages/raft/${folder}/a.js`, raft);
      put("tests/certificates/a.pem", `+${raft}/`);
      expect(styleProblems(root)).to.deep.equal([]);
    });
  });
});
