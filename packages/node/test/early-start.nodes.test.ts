import { readdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { once } from "node:events";
import { join } from "node:path";
import { planCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { ListenError, exitCodeOf, parseNodeOptions, startNode } from "@raftkv/node";
import type { NodeOptions } from "@raftkv/node";
import { expect } from "chai";
import { pemFile } from "@raftkv/kit";

const NOT_YET = 69;

describe("a node that is started before what it needs is there", () => {
  let nodes: LocalNodes;
  beforeEach(async () => {
    nodes = await planCluster({ nodes: 1 });
  });

  function endingOf(options: NodeOptions): Promise<number | void> {
    return startNode(options).then((node) => node.close(), exitCodeOf);
  }

  it("ends with 69 for either port, adds nothing to its log however often, and starts once it is free", async () => {
    const options = nodes.option("n1");
    expect(await endingOf(options)).to.equal(undefined);
    const segments = readdirSync(join(options.dataDir, "wal"));
    for (const { host, port } of [options.listenClient, options.listenPeer]) {
      const holder = createServer().listen(port, host);
      await once(holder, "listening");
      const ending = await endingOf(options);
      await once(holder.close(), "close");
      expect(ending).to.equal(NOT_YET);
    }
    expect(readdirSync(join(options.dataDir, "wal"))).to.deep.equal(segments);
    expect(await endingOf(options)).to.equal(undefined);
  });

  it("ends with 69 for an address or a name, and with 2 for a port that is not for its user", () => {
    const endings = ["EADDRNOTAVAIL", "EAI_AGAIN", "ENOTFOUND", "EACCES"].map((code) =>
      exitCodeOf(new ListenError("n1:401", Object.assign(new Error(code), { code }))),
    );
    expect(endings).to.deep.equal([NOT_YET, NOT_YET, NOT_YET, 2]);
  });

  it("ends with 69 for a certificate, key or CA that is missing or still empty, and with 2 for a wrong one", () => {
    writeFileSync(join(nodes.dir, "empty"), "");
    writeFileSync(join(nodes.dir, "text"), "hello");
    const raw = {
      name: "n1",
      dataDir: join(nodes.dir, "n1"),
      peerCertFile: pemFile("server"),
      peerKeyFile: pemFile("server-key"),
      peerTrustedCaFile: pemFile("ca"),
    };
    for (const option of ["peerCertFile", "peerKeyFile", "peerTrustedCaFile"]) {
      const endings = ["late/n1.pem", "empty", "text", "."].map((name) => {
        try {
          return parseNodeOptions({ ...raw, [option]: join(nodes.dir, name) }, {});
        } catch (error) {
          return exitCodeOf(error);
        }
      });
      expect(endings, option).to.deep.equal([NOT_YET, NOT_YET, 2, 2]);
    }
  });
});
