import { chmodSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { byTier } from "../../tests/kit/dist/index.js";
import { write } from "../checkout/tiny-checkout.mjs";
import { Failure, Skipped, inTemporaryFolder, userEnvironment } from "../package/steps.mjs";
import { runBlock } from "./blocks.mjs";
import { setUpError } from "./machine.mjs";
import { followReadme, readPages, readmeBlocks } from "./readme.mjs";

const README = readPages();

/** This script replaces every program that the README runs. It accepts any argument except `--broken`. */
const PROGRAM = `#!/bin/sh
case "$*" in
  *--broken*) exit 1 ;;
  start) echo "starting …"; echo "The cluster is up"; exec sleep 600 ;;
  *bench*) echo PASSED ;;
  chaos*) echo "PASS: every acknowledged write" ;;
  --version) echo 11.0.0 ;;
  *get\\ greeting | app.mjs) echo hello ;;
  *order.ts) echo hello ann ;;
esac
`;

/** Resolves with the titles of the parts that fail. */
function failuresOf(text) {
  return inTemporaryFolder(async (folder) => {
    const tools = join(folder, "tools");
    for (const name of ["npm", "npx", "raftkv", "node", "etcdctl"]) {
      write(tools, { [name]: PROGRAM });
      chmodSync(join(tools, name), 0o755);
    }
    const shell = { cwd: join(folder, "clone"), env: userEnvironment([tools]) };
    mkdirSync(shell.cwd);
    const failures = [];
    const check = (title, work) =>
      work().catch((error) => {
        if (!(error instanceof Failure)) throw error;
        failures.push(title);
      });
    await check("the blocks", async () =>
      followReadme(readmeBlocks(text), { shell, folder, check, tryTypes: () => null }),
    );
    return failures;
  });
}

describe("the check of the README", () => {
  it("passes when every command does, and fails for each single one that is broken", async () => {
    expect(await failuresOf(README)).to.deep.equal([]);
    const commands = [...README.matchAll(/^(```(sh|console)\n)([^]*?)^```/gm)].flatMap(
      ({ 1: fence, 2: kind, 3: block, index }) =>
        [...block.matchAll(kind === "sh" ? /^\S+/gm : /^\$ \S+/gm)].map(
          (word) => index + fence.length + word.index + word[0].length,
        ),
    );
    expect(commands).to.have.length.above(15);
    for (const at of commands.filter((_, index) => index % byTier(8, 1) === 0)) {
      const broken = `${README.slice(0, at)} --broken${README.slice(at)}`;
      expect(await failuresOf(broken), broken.slice(at - 10, at + 50)).to.not.have.length(0);
    }
  });

  it("fails when a get ends well and does not print the value", async () => {
    expect(await failuresOf(README.replaceAll("get greeting", "get other"))).to.have.length(4);
  });

  it("notices a block that it does not run, however that is fenced", () => {
    for (const block of [
      "```sh\nls\n```",
      "```\nls\n```",
      "~~~bash\nls\n~~~",
      "1. Then:\n   ```console\n   ls\n   ```",
    ]) {
      expect(() => readmeBlocks(`${README}\n${block}\n`)).to.throw('1 code blocks under "Next steps"');
      expect(() => readmeBlocks(README.replace("## Kill a node\n", `$&\n${block}\n`))).to.throw(
        'under "Kill a node"',
      );
    }
  });

  it("sees a failure that a shell would pass over", async () => {
    for (const block of ["false && true\ntrue\n", "false | true\n", "false\ntrue\n"])
      expect(await runBlock(block, {}).catch((error) => error), block).to.be.instanceOf(Failure);
  });

  it("skips the guides only where the system has no namespace or overlay for it", () => {
    const absent = [
      "unshare: unshare failed: Operation not permitted",
      "mount: /x: unknown filesystem type 'overlay'.",
    ];
    const broken = [
      "",
      "cp: cannot open '/etc/hosts': Permission denied",
      "mount: root/proc: mount point does not exist.",
    ];
    expect([...absent, ...broken].filter((said) => setUpError(said) instanceof Skipped)).to.deep.equal(
      absent,
    );
  });
});
