import { readFileSync } from "node:fs";
import { ERRORS } from "@raftkv/client";
import { expect } from "chai";

describe("docs/reference/errors.md", () => {
  const text = readFileSync(new URL("../../../../docs/reference/errors.md", import.meta.url), "utf8");

  it("mentions every error code", () => {
    expect(Object.keys(ERRORS).filter((code) => !text.includes(`\`${code}\``))).to.deep.equal([]);
  });
});
