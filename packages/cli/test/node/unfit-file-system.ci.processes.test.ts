import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { connect } from "@raftkv/client";
import { PATIENCE_MS, directoryForEachTest, skipFor } from "@raftkv/kit";
import { compilePreload } from "@raftkv/kit/harness/compile-c";
import { expect } from "chai";
import { oneNodeArguments } from "../support/one-node.js";
import { startCommand } from "../support/process.js";

const SHIM_SOURCE = fileURLToPath(new URL("../../test/support/unfit-file-system.c", import.meta.url));

describe("a node on a file system that lacks a call", () => {
  const cwd = directoryForEachTest();

  for (const [call, says] of [
    ["fsync", "can sync files and directories"],
    ["mmap", "supports shared mmap"],
  ] as const)
    it(`exits with 74, and names the cause: ${call}`, async function () {
      const shim = join(cwd(), "shim.so");
      skipFor(this, compilePreload(shim, [SHIM_SOURCE]));
      const { endpoint, start, startHere } = await oneNodeArguments();
      // LevelDB makes a table of its log when it opens again.
      const earlier = await startHere(cwd());
      const client = await connect({ endpoints: endpoint, timeoutMs: PATIENCE_MS });
      await client.put("key", "value");
      await client.close();
      await earlier.close();
      const node = startCommand(start, cwd(), { LD_PRELOAD: shim, LACKS: call });
      expect(await node.ended(), node.output()).to.equal(74);
      expect(node.output()).to.contain(says);
    });
});
