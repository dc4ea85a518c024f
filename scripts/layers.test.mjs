import { expect } from "chai";
import { layerProblems } from "./layers.mjs";

const problemsOf = (file, line) => layerProblems(`packages/node/src/${file}`, ["", line]);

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
      expect(layerProblems(`packages/${path}`, ['import "../index.js";']), path).to.have.length(1);
  });

  it("forbid imports within a row, and folders without a row", () => {
    expect(problemsOf("native/a.ts", 'import { a } from "../http/a.js";')).to.deep.equal([
      "packages/node/src/native/a.ts:2 imports ../http/a.js, but http/ is not below native/",
    ]);
    expect(problemsOf("misc/a.ts", "")[0]).to.include("has no row");
  });
});
