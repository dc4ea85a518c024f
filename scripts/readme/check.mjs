// `npm run check readme`: runs the commands of the README and Getting started, in a copy of the checkout.
import { join } from "node:path";
import { refuseBusyPorts, repositoryIn } from "../package/fresh.mjs";
import { Failure, Skipped, attempt, inTemporaryFolder, userEnvironment } from "../package/steps.mjs";
import { tryTypes } from "../package/typed.mjs";
import { bareCheckout } from "../platforms/bare.mjs";
import { sumUp } from "../test.mjs";
import { followFirstScreen, followReadme, readmeBlocks } from "./readme.mjs";

const PAGES = {
  async readme(folder, check) {
    const shell = { cwd: await repositoryIn(join(folder, "raftkv")), env: userEnvironment() };
    await followReadme(readmeBlocks(), { shell, folder, check, tryTypes });
  },
  // CI has time only for this part of the README.
  async "first-screen"(folder, check) {
    const [{ cwd, env }, blocks] = [await bareCheckout(folder, { more: ["npx"] }), readmeBlocks()];
    // Bash judges the block, so the PATH becomes bare only once that has started.
    const shell = { cwd, env: { ...env, PATH: userEnvironment().PATH, BARE_PATH: env.PATH } };
    const firstScreen = `PATH=$BARE_PATH\n${blocks.firstScreen}`;
    await check("the README's first screen and its program, on a bare machine", () =>
      followFirstScreen({ ...blocks, firstScreen }, shell),
    );
  },
};

/** Prints `N passed, N failed` last, and resolves with an exit code. */
export async function checkReadme(args) {
  if (!args.every((name) => Object.hasOwn(PAGES, name))) {
    console.error(`error: name ${Object.keys(PAGES).join(", ")}, or nothing for readme`);
    return 2;
  }
  const totals = { passed: 0, skipped: 0, failed: [] };
  const check = async (title, work) => {
    const failure = await attempt(title, work);
    if (failure === null) totals.passed += 1;
    else if (failure instanceof Skipped) totals.skipped += 1;
    else totals.failed.push({ title, error: failure.message });
  };
  try {
    await refuseBusyPorts();
    for (const name of args.length > 0 ? args : ["readme"])
      await inTemporaryFolder((folder) => PAGES[name](folder, check));
  } catch (error) {
    if (!(error instanceof Failure)) throw error;
    totals.failed.push({ title: "npm run check readme", error: error.message });
  }
  return sumUp(totals);
}
