import { expect } from "chai";
import { run } from "../child.mjs";

const MISSING_TOOL = 77;

async function expectToPass(test, ...check) {
  test.timeout(1_500_000);
  // The runner has hidden the extra certificates, which the registry may need.
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: process.env.RAFTKV_TEST_CA_CERTS ?? "" };
  let output = "";
  const onOutput = (chunk) => (output += chunk);
  const code = await run(process.execPath, ["scripts/run.mjs", "check", ...check], { env, onOutput });
  for (const line of output.match(/^\s*skipped\b.*$/gim) ?? []) console.log(line);
  if (code === MISSING_TOOL) test.skip();
  expect(code, output).to.equal(0);
}

// The commands use the README's ports, so these tests share a file and take turns.
describe("the commands of the manual work as printed", () => {
  it("on the README's first screen, in a fresh clone", function () {
    return expectToPass(this, "readme", "first-screen");
  });

  it("in a project that has installed the tarball, with types @long", function () {
    return expectToPass(this, "packages", "npm");
  });

  it("in all of the README and Getting started, with the install from git @long", function () {
    return expectToPass(this, "readme", "readme");
  });

  it("in the recipes of contrib @long", function () {
    return expectToPass(this, "readme", "contrib");
  });
});
