import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { temporaryDirectory } from "../tests/kit/dist/index.js";
import { write } from "./checkout/tiny-checkout.mjs";
import { removeOutdatedDeclarations } from "./strip-types.mjs";

describe("removeOutdatedDeclarations", () => {
  it("also removes the record of a project within the package, so that its declarations are written again", () => {
    const folder = temporaryDirectory();
    write(folder, {
      "src/core/a.ts": "",
      "dist/core/a.js": "",
      "dist/core/a.d.ts": "",
      "dist/core/.tsbuildinfo": "",
    });
    removeOutdatedDeclarations(folder);
    expect(readdirSync(join(folder, "dist/core"))).to.deep.equal(["a.js"]);
  });
});
