import { expectToPass } from "../suite/expect-check.mjs";

// The commands use the README's ports, so these tests share a file and take turns.
describe("the commands of the manual work as printed", () => {
  it("on the README's first screen, in a fresh clone on a bare machine", function () {
    return expectToPass(this, "readme", "first-screen");
  });

  it("in a project that has installed the tarball, with types @long", function () {
    return expectToPass(this, "packages", "npm");
  });

  it("in all of the README and Getting started, with the install from git @long", function () {
    return expectToPass(this, "readme", "readme");
  });
});
