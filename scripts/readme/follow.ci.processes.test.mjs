import { expect } from "chai";
import { run } from "../child.mjs";

async function expectToWork(test, ...pages) {
  test.timeout(1_500_000);
  // The runner has hidden the extra certificates, which the registry may need.
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: process.env.RAFTKV_TEST_CA_CERTS ?? "" };
  const chunks = [];
  const onOutput = (chunk) => chunks.push(chunk);
  const code = await run(process.execPath, ["scripts/run.mjs", "check", "readme", ...pages], {
    env,
    onOutput,
  });
  expect(code, String(Buffer.concat(chunks))).to.equal(0);
}

describe("the commands of the manual work as printed", () => {
  it("in the README and Getting started, with the installs from a tarball and from git", function () {
    return expectToWork(this, "readme");
  });

  it("in the recipes of contrib @long", function () {
    return expectToWork(this, "contrib");
  });
});
