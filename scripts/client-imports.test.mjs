import { resolve } from "node:path";
import { expect } from "chai";
import { importMetaProblems } from "./client-imports.mjs";

describe("the check of what the client imports", () => {
  it("finds no import.meta there", () => expect(importMetaProblems()).to.deep.equal([]));

  it("finds it behind the imports of another package", () => {
    const problems = importMetaProblems([resolve("packages/store/dist/index.js")]);
    expect(problems).to.include("packages/raft/dist/crc.js uses import.meta, but the client imports it");
  });
});
