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

/** The exit code for a cause that may pass, so that another start is worthwhile. Code 2 means wrong usage. */
const NOT_YET = 69;

describe("a node that starts before its ports or certificates are available", () => {
  let nodes: LocalNodes;
  beforeEach(async () => {
    nodes = await planCluster({ nodes: 1 });
  });

  /** Starts and closes a node. Returns the exit code if the start fails. */
  function endingOf(options: NodeOptions): Promise<number | void> {
    return startNode(options).then((node) => node.close(), exitCodeOf);
  }

  it("exits with 69 while either port is in use, adds no log segment, and starts once it is free", async () => {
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

  it("exits with 69 for a missing address or host name, and with 2 for a forbidden port", () => {
    const endings = ["EADDRNOTAVAIL", "EAI_AGAIN", "ENOTFOUND", "EACCES"].map((code) =>
      exitCodeOf(new ListenError("n1:401", Object.assign(new Error(code), { code }))),
    );
    expect(endings).to.deep.equal([NOT_YET, NOT_YET, NOT_YET, 2]);
  });

  it("exits with 69 for a missing or empty certificate, key or CA, and with 2 for an invalid one", () => {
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
