import { setImmediate } from "node:timers/promises";
import { parseNodeOptions, restoreSnapshot, startTestCluster } from "@raftkv/node";
import { expect } from "chai";
import { withDefaults } from "../../dist/settings/given-options.js";

describe("unknown fields in an options object", () => {
  let warnings: string[];
  let listeners: NodeJS.WarningListener[];

  beforeEach(() => {
    warnings = [];
    listeners = process.listeners("warning");
    process.removeAllListeners("warning").on("warning", ({ message }) => warnings.push(message));
  });
  afterEach(() => {
    process.removeAllListeners("warning");
    for (const listener of listeners) process.on("warning", listener);
  });

  it("are ignored with a warning by startTestCluster, also within its settings", async () => {
    const options = { nodes: 1, fixture: "shop", tickMs: 5, settings: { owner: "qa", dataDir: "/nowhere" } };
    const cluster = await startTestCluster(options);
    await cluster.close();
    expect(cluster.names).to.deep.equal(["n1"]);
    for (const words of ['ignores "fixture", "tickMs"', 'ignores "owner"', 'ignores "dataDir"'])
      expect(warnings.join()).to.include(words);
  });

  it("get a warning from parseNodeOptions and startNode, while known fields get none", async () => {
    const raw = {
      name: "n1",
      dataDir: "/nowhere",
      listenClient: "127.0.0.1:7401",
      listenPeer: "127.0.0.1:7501",
    };
    const options = withDefaults(parseNodeOptions(raw, {}));
    await setImmediate();
    expect(warnings).to.deep.equal([]);
    parseNodeOptions({ ...raw, tickMS: 5 } as typeof raw, {});
    withDefaults({ ...options, certFile: "node.pem" } as typeof options);
    await setImmediate();
    expect(warnings[0]).to.equal('parseNodeOptions() ignores "tickMS": did you mean "tickMs"?');
    expect(warnings[1]).to.include('startNode() ignores "certFile"');
  });

  it("get a warning from restoreSnapshot, which suggests the closest name", async () => {
    const options = { file: "none", members: [], targets: [], markCompact: true };
    await restoreSnapshot(options as never).catch(() => {});
    await setImmediate();
    expect(warnings).to.deep.equal([
      'restoreSnapshot() ignores "markCompact": did you mean "markCompacted"?',
    ]);
  });
});
