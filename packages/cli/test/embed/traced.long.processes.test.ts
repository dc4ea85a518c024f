import { execFile } from "node:child_process";
import { cpSync, rmSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { PATIENCE_MS, closeWithTest, temporaryDirectory } from "@raftkv/kit";
import { nodeFileTrace } from "@vercel/nft";
import { expect } from "chai";
import { planMembers } from "./members.js";

const ENTRY = fileURLToPath(new URL("../../dist/embed.js", import.meta.url));
const runNodeJs = (...args: string[]) => promisify(execFile)(process.execPath, args);

describe("embedNode (C14)", () => {
  it("runs from the files that a tracer ships, as a standalone build of Next.js has them", async () => {
    const [a] = await planMembers(1);
    const base = fileURLToPath(new URL("../../../..", import.meta.url));
    const shipped = temporaryDirectory({ disk: true });
    closeWithTest({ close: () => rmSync(shipped, { recursive: true }) });
    for (const file of (await nodeFileTrace([ENTRY], { base })).fileList)
      cpSync(join(base, file), join(shipped, file), { recursive: true, verbatimSymlinks: true });
    const { stdout } = await runNodeJs(
      "--eval",
      `require(${JSON.stringify(join(shipped, relative(base, ENTRY)))}).embedNode(${JSON.stringify(a)}).then(async (node) => {
        await (await node.client({ timeoutMs: ${PATIENCE_MS} })).auth.addUser("ann", "needs the worker thread");
        console.log((await fetch("http://${a.members["a"]?.client}/console/page.js")).status);
        await node.close();
      });`,
    );
    expect(stdout).to.contain("200");
  });
});
