// `node start` parses simple command lines itself, without loading yargs. Both parsers must agree.
import { expect } from "chai";
import { directoryForEachTest } from "@raftkv/kit";
import { raftkv } from "../support/captured.js";
import { oneNodeArguments } from "../support/one-node.js";
import { startCommand } from "../support/process.js";

describe("the command line of a node", () => {
  const cwd = directoryForEachTest();
  let start: string[] = [];
  before(async () => {
    ({ start } = await oneNodeArguments());
  });

  for (const words of [
    ["--log-style", " JSON"],
    ["--log-style", "pretty"],
    ["--tick-ms", "5", "--tick-ms", "007"],
    ["--name", "help"],
    ["--name", "true"],
    ["--name", "'n1'"],
    ["--name", ""],
    ["--tick-ms", "-5"],
    ["--tick-ms", "--witness"],
    ["--witness"],
    ["--insecure", "false"],
    ["--config", "missing.yaml"],
    ["--tickMs", "5"],
    ["--nope"],
    ["extra"],
    ["--name"],
  ]) {
    it(`gives the same result for ${JSON.stringify(words)} with and without yargs`, async () => {
      const checked = (check: string) =>
        raftkv([...start, "--data-dir", cwd(), check, ...words], { cwd: cwd() });
      // The equals sign forces the line through yargs.
      expect(await checked("--check")).to.deep.equal(await checked("--check=true"));
    });
  }

  it("is parsed without loading yargs if it is simple", async () => {
    const env = { NODE_DEBUG: "esm", RAFTKV_TEST_UNBUNDLED: "1" };
    const node = startCommand([...start, "--log-style", "pretty"], cwd(), env);
    expect(await node.ended()).to.equal(2);
    expect(node.output()).to.contain('--log-style is "pretty", but must be auto, text, json');
    expect(node.output(), "Node.js names the modules that it loads").to.contain("commands/node.js");
    expect(node.output().includes("/yargs/")).to.equal(false);
  });
});
