import { execFile } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { writeDeclarations } from "@raftkv/kit";
import { expect } from "chai";

const ROOT = fileURLToPath(new URL("../../../../", import.meta.url));
/** The generated program lies inside the package, so that its import of `@raftkv/client` resolves. */
const PROGRAM = fileURLToPath(new URL("../../dist-test/client-doc-programs.mts", import.meta.url));
const PAGES = [
  "getting-started",
  "client",
  "discovery",
  "streams",
  "users",
  "reference/client",
  "reference/streams",
];
const FS_IMPORT = 'import { readFileSync } from "node:fs";';
const OPTIONS =
  "--ignoreConfig --noEmit --strict --target es2023 --module nodenext --types node --skipLibCheck".split(" ");

/** Declarations that the documentation's snippets use without defining them. */
const GIVEN = `
import { z } from "zod";
declare const client: Client;
declare const endpoints: string[];
declare function work(token: number, signal: AbortSignal): Promise<void>;
`;

/** Joins the code blocks of Markdown pages into one program: their imports, and then one function for each block. */
function programOf(texts: readonly string[]): string {
  const imports = new Set(["Client"]);
  const bodies = texts
    .flatMap((text) => [...text.matchAll(/^ *```[jt]s\n(.*?)^ *```$/gms)].map((found) => found[1] ?? ""))
    .map((program) => program.replace(`${FS_IMPORT}\n`, "").replace('import { z } from "zod";', ""))
    .map((program) =>
      program.replace(/^import \{ (.*) \} from "(?:raftkv|@raftkv\/client)";$/gm, (_line, names: string) => {
        for (const name of names.split(", ")) imports.add(name);
        return "";
      }),
    );
  expect(bodies.length).to.be.at.least(10);
  const functions = bodies.map((body, index) => `export async function program${index}() {\n${body}\n}\n`);
  return `import { ${[...imports].join(", ")} } from "@raftkv/client";\n${FS_IMPORT}${GIVEN}${functions.join("")}`;
}

/** Returns the compiler's errors, or an empty string if the program compiles. */
function compilerErrors(program: string): Promise<string> {
  const tsc = join(
    createRequire(join(ROOT, "package.json")).resolve("typescript/package.json"),
    "../bin/tsc",
  );
  writeFileSync(PROGRAM, program);
  return new Promise((resolve) => {
    execFile(process.execPath, [tsc, ...OPTIONS, PROGRAM], { cwd: ROOT }, (error, out, err) => {
      resolve(error === null ? "" : `${out}${err}` || error.message);
    });
  });
}

describe("the programs of the README and the manual", () => {
  const texts = ["README.md", ...PAGES.map((page) => `docs/${page}.md`)].map((path) =>
    readFileSync(join(ROOT, path), "utf8"),
  );

  before(writeDeclarations);
  after(() => rmSync(PROGRAM, { force: true }));

  it("compile unchanged under --strict", async () => {
    expect(await compilerErrors(programOf(texts))).to.equal("");
  });
});
