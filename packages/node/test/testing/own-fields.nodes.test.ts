import { failure } from "@raftkv/kit";
import { parseNodeOptions, restoreSnapshot, startTestCluster } from "@raftkv/node";
import { expect } from "chai";
import { withDefaults } from "../../dist/settings/given-options.js";

describe("unknown fields in an options object", () => {
  it("are refused by startTestCluster, as are the settings that it chooses itself", async () => {
    const given = {
      fixture: { fixture: "shop" },
      owner: { settings: { owner: "qa" } },
      dataDir: { settings: { dataDir: "/nowhere" } },
    };
    for (const [name, options] of Object.entries(given))
      expect((await failure(startTestCluster(options as never))).message).to.include(name);
  });

  it("are refused by parseNodeOptions and startNode", () => {
    const raw = {
      name: "n1",
      dataDir: "/nowhere",
      listenClient: "127.0.0.1:7401",
      listenPeer: "127.0.0.1:7501",
    };
    const options = withDefaults(parseNodeOptions(raw, {}));
    expect(() => parseNodeOptions({ ...raw, tickMS: 5 } as typeof raw, {})).to.throw(/tickMS.*tickMs/);
    expect(() => withDefaults({ ...options, certFile: "node.pem" } as typeof options)).to.throw("certFile");
  });

  it("are refused by restoreSnapshot, which suggests the closest name", async () => {
    const options = { file: "none", members: [], targets: [], markCompact: true };
    expect((await failure(restoreSnapshot(options as never))).message).to.include("markCompacted");
  });
});
