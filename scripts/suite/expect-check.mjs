import { expect } from "chai";
import { run } from "../child.mjs";

const MISSING_TOOL = 77;

/** Runs `npm run check` as a test, which is skipped if the check is. */
export async function expectToPass(test, ...check) {
  // The runner has hidden the extra certificates, which the registry may need.
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: process.env.RAFTKV_TEST_CA_CERTS ?? "" };
  let output = "";
  const onOutput = (chunk) => (output += chunk);
  const code = await run(process.execPath, ["scripts/run.mjs", "check", ...check], { env, onOutput });
  for (const line of output.match(/^\s*skipped\b.*$/gim) ?? []) console.log(line);
  if (code === MISSING_TOOL) test.skip();
  expect(code, output).to.equal(0);
}
