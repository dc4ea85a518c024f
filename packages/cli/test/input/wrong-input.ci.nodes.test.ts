// Runs the command lines in three tables of ../support/command-lines.md. Each row is one test of an error.
import { expect } from "chai";
import { directoryForEachTest } from "@raftkv/kit";
import { raftkv } from "../support/captured.js";
import type { World } from "../support/captured.js";
import { wrongLines } from "../support/cli-table.js";
import type { WrongLine } from "../support/cli-table.js";
import { deadEndpoint } from "../support/fake-node.js";
import { oneNode } from "../support/one-node.js";

/** Runs a row. The last line of stderr must contain the row's message, followed by its error code. */
async function check({ args, code, exit, input, says }: WrongLine, world: World): Promise<void> {
  const given = input === null ? {} : { input };
  const captured = await raftkv(args, { ...world, ...given });
  const last = captured.err.trimEnd().split("\n").at(-1) ?? "";
  expect(last.replaceAll("`", "")).to.contain(says);
  if (args.includes("--json")) {
    const { error } = JSON.parse(last) as { readonly error: object };
    expect(error).to.include({ code, exitCode: exit });
  } else if (code !== "KEY_NOT_FOUND") expect(last).to.match(new RegExp(`^error: .* \\(${code}\\)$`));
  expect(captured.code).to.equal(exit);
}

describe("what command-lines.md says of wrong command lines:", () => {
  const cwd = directoryForEachTest();
  for (const line of wrongLines("Wrong command lines")) {
    it(line.typed, () => check(line, { cwd: cwd() }));
  }
});

describe("what command-lines.md says of refusals of a cluster:", () => {
  // One refusal quotes the default times.
  const node = oneNode({ electionTimeoutMs: undefined, heartbeatMs: undefined, tickMs: undefined });
  for (const line of wrongLines("Refusals of a running cluster")) {
    it(line.typed, () => check(line, { env: { RAFTKV_ENDPOINTS: node.endpoint } }));
  }
});

describe("what command-lines.md says of a cluster that is down:", () => {
  const cwd = directoryForEachTest();
  for (const line of wrongLines("With the cluster down")) {
    it(line.typed, async () => check(line, { cwd: cwd(), env: { RAFTKV_ENDPOINTS: await deadEndpoint() } }));
  }
});
