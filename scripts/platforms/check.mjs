// `npm run check platforms` runs the whole `npm test` in copies of the checkout, on imitations of other machines.
import { join } from "node:path";
import { VERSIONS } from "../package/node-versions.mjs";
import { attempt, exitCodeOf, fetchTool, inTemporaryFolder, installStep, step } from "../package/steps.mjs";
import { bareCheckout } from "./bare.mjs";

/** Every Mac has these programs, and some tests would be skipped without them. */
const ON_A_MAC = ["ps", "bash", "cat", "echo", "grep", "gzip", "rm", "sleep", "tar", "true"];

/** Each function resolves with the shell of a fresh checkout. */
const MACHINES = {
  async bare(folder) {
    const newest = VERSIONS.at(-1);
    const shell = await bareCheckout(folder, { tools: [await fetchTool(`node@${newest}`, folder)] });
    // If the binary were missing, the machine's own Node.js would run unnoticed.
    await step(["node", "--version"], { ...shell, expected: new RegExp(`^v${newest}\\.`) });
    return shell;
  },
  async darwin(folder) {
    const { cwd, env } = await bareCheckout(folder, { more: ON_A_MAC });
    const imitation = join(cwd, "scripts", "platforms", "as-darwin.cjs");
    return { cwd, env: { ...env, NODE_OPTIONS: `--require=${JSON.stringify(imitation)}` } };
  },
};

async function testOn(name, folder) {
  const shell = await MACHINES[name](folder);
  // The install is a step of its own, or a test's refused connection would count as a missing registry.
  await installStep(["node", "scripts/checkout/before-command.mjs"], shell);
  const printed = await step(["npm", "test"], shell);
  console.log(printed.match(/^\d+ (?:skipped|passed).*/gm).join(", "));
}

/** Resolves with an exit code, as `checkPackages` does. */
export async function checkPlatforms(args) {
  if (!args.every((name) => Object.hasOwn(MACHINES, name))) {
    console.error(`error: name ${Object.keys(MACHINES).join(", ")}, or nothing for all`);
    return 2;
  }
  const failures = [];
  for (const name of args.length > 0 ? args : Object.keys(MACHINES))
    failures.push(
      await attempt(`npm test, ${name}`, () => inTemporaryFolder((folder) => testOn(name, folder))),
    );
  return exitCodeOf(failures);
}
