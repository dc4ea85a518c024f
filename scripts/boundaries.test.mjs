import { expect } from "chai";
import { importProblems } from "./boundaries.mjs";

const problemsOf = (file, line) => importProblems(".", `packages/node/src/${file}`, ["", line]);

describe("the layers of the node", () => {
  it("allow imports from the same folder and from lower rows", () => {
    expect(problemsOf("service/reads/a.ts", 'import { a } from "../refusals.js";')).to.deep.equal([]);
    expect(problemsOf("service/reads/a.ts", 'import { a } from "../../group/a.js";')).to.deep.equal([]);
    expect(problemsOf("node.ts", 'import { a } from "./native/a.js";')).to.deep.equal([]);
  });

  for (const line of [
    'import { a } from "../service/a.js";',
    'import type { A } from "../node.js";',
    '} from "../auth/a.js";',
    'export * from "../native/a.js";',
    'import "../http/a.js";',
    'await import("../metrics/a.js");',
  ])
    it(`forbid this in group/: ${line}`, () => {
      expect(problemsOf("group/a.ts", line)).to.have.length(1);
    });

  it("are kept in the client, the command and etcd's API too", () => {
    const paths = ["client/src/calls/a.ts", "cli/src/input/a.ts", "etcd/src/grpc/a.ts"];
    for (const path of paths)
      expect(importProblems(".", `packages/${path}`, ['import "../index.js";']), path).to.have.length(1);
  });

  it("forbid imports within a row, and folders without a row", () => {
    expect(problemsOf("native/a.ts", 'import { a } from "../http/a.js";')).to.deep.equal([
      "packages/node/src/native/a.ts:2 imports ../http/a.js, but http/ is not below native/",
    ]);
    expect(problemsOf("misc/a.ts", "")[0]).to.include("has no row");
  });
});

describe("the boundaries between packages", () => {
  it("let the Raft core import no package, although its log may", () => {
    const line = 'import { simulator } from "@raftkv/base";';
    const counts = ["core", "wal"].map(
      (folder) => importProblems(".", `packages/raft/src/${folder}/a.ts`, [line]).length,
    );
    expect(counts).to.deep.equal([1, 0]);
  });

  for (const [folder, text, count] of [
    ["packages/fsm", 'import { a } from "@raftkv/protocol/quotas";', 0],
    ["packages/fsm", 'import type {\n  A,\n} from "@raftkv/protocol/model";', 0],
    ["packages/fsm", 'import type { A } from "./a.js";\nimport {\n  a,\n} from "@raftkv/protocol/model";', 1],
    ["packages/fsm", 'import type { A } from "@raftkv/protocol";', 1],
    ["packages/etcd", 'export { a } from "@raftkv/store";', 1],
    ["packages/etcd", 'import type { A } from "@raftkv/client";', 1],
    ["packages/http", 'import { a } from "@raftkv/client/internal";', 1],
    ["packages/console", 'import { a } from "@raftkv/client";', 1],
    ["packages/protocol", 'import { a } from "raft-ts";', 1],
    ["tests/checker", 'import { a } from "@raftkv/kit";', 1],
  ])
    it(`${count === 0 ? "allow" : "forbid"} this in ${folder}: ${JSON.stringify(text)}`, () => {
      expect(importProblems(".", `${folder}/src/a.ts`, text.split("\n"))).to.have.length(count);
    });
});
