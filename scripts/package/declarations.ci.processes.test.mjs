import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { expect } from "chai";
import { TSC } from "../build.mjs";
import { withLock } from "../checkout/lock.mjs";
import { makeReady } from "../checkout/ready.mjs";
import { CITED } from "../rule-names.mjs";
import { layOut } from "./pack.mjs";
import { publicNames } from "./public-names.mjs";
import { inTemporaryFolder, step } from "./steps.mjs";
import { STRICT } from "./typed.mjs";

/** An example may use a connected client without creating one. */
const GLOBALS = `declare const client: import("raftkv").Client;`;

const MAIN_CALLS = `connect KeyValueClient.put KeyValueClient.get KeyValueClient.delete KeyValueClient.range
  KeyValueClient.txn Client.stm Client.watch Client.lease Client.lock Client.withLock Client.election Client.queue
  Client.orderedQueue Client.stream Client.appender Client.mirror Client.register Client.namespace Queue.add Queue.job
  Queue.work Queue.schedule OrderedQueue.add Stream.consume sessionStore rateLimitStore fastifyRateLimitStore keyvStore
  cronCoordinator startTestCluster embedNode durableStreams`.split(/\s+/);

/** Lays out the package with fresh declarations, which an ordinary test run does not write. */
function withPackage(work) {
  return inTemporaryFolder(async (folder) => {
    await withLock("a test of the declarations", async () => {
      expect(await makeReady({ productOnly: true, types: "declared" })).to.equal(0);
      layOut(".", folder);
    });
    await work(folder);
  });
}

const withMembers = (names) => names.flatMap((one) => [one, ...one.members]);

function examplesIn({ name, comment }) {
  const blocks = comment.replaceAll(/^ *\* ?/gm, "").matchAll(/^```ts\n([^]*?)^```/gm);
  return [...blocks].map(([, code]) => ({ name, code }));
}

describe("the shipped declarations", () => {
  it("explain every name and member to a user, and name only types that can be imported", () =>
    withPackage((folder) => {
      const names = publicNames(folder);
      const all = withMembers(names);
      const namesOf = (found) => found.map(({ name }) => name);
      const wholeText = ({ comment, text }) => comment + text;
      expect({
        uncommented: namesOf(all.filter(({ comment }) => !/^[\s*]*[^\s*@]/.test(comment))),
        citingRules: namesOf(names.filter((one) => wholeText(one).search(CITED) >= 0)),
        internal: namesOf(names.filter((one) => wholeText(one).includes("@internal"))),
        hiddenTypes: names.flatMap(({ name, hiddenTypes }) => hiddenTypes.map((type) => `${name}: ${type}`)),
        constructors: namesOf(all).filter((name) => name.endsWith(".constructor")),
      }).to.deep.equal({
        uncommented: [],
        citingRules: [],
        internal: [],
        hiddenTypes: [],
        // A program's tests may create these values and errors.
        constructors: ["KeyValue", "StreamRecord", "ProtocolError", "RaftKvError"].map(
          (name) => `${name}.constructor`,
        ),
      });
    }));

  it("have an example on each main call, and all examples compile", () =>
    withPackage(async (folder) => {
      const examples = withMembers(publicNames(folder)).flatMap(examplesIn);
      expect(MAIN_CALLS.filter((call) => !examples.some(({ name }) => name === call))).to.deep.equal([]);
      // Within the package, "raftkv" resolves through its own `exports`. The root's node_modules has the libraries.
      symlinkSync(resolve("node_modules"), join(folder, "node_modules"));
      const write = (name, text) => writeFileSync(join(folder, "src", name), text);
      mkdirSync(join(folder, "src"));
      write("globals.d.ts", GLOBALS);
      for (const [at, { name, code }] of examples.entries()) write(`${name}-${at}.ts`, code);
      const compilerOptions = { ...STRICT, module: "nodenext", noEmit: true };
      writeFileSync(join(folder, "tsconfig.json"), JSON.stringify({ compilerOptions, include: ["src"] }));
      await step([process.execPath, resolve(TSC), "--project", "."], { cwd: folder });
    }));
});
