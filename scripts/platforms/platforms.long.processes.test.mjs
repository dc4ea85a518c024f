import { expectToPass } from "../suite/expect-check.mjs";

describe("npm test passes in a fresh clone", () => {
  it("with only the newest Node.js, npm and sh", function () {
    return expectToPass(this, "platforms", "bare");
  });

  it("on an imitation of macOS", function () {
    return expectToPass(this, "platforms", "darwin");
  });
});
