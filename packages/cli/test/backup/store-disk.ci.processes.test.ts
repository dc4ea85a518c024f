// The node's folder `groups` is a file system of its own, into which nothing can be renamed from the data directory.
import { mkdirSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "@raftkv/client";
import { closeWithTest, directoryForEachTest, until } from "@raftkv/kit";
import { mountSmallFileSystem } from "@raftkv/kit/harness/small-file-system";
import { freePorts, parseNodeOptions, startNode } from "@raftkv/node";
import { expect } from "chai";
import { raftkv } from "../support/captured.js";

describe("a store on a disk of its own", () => {
  const cwd = directoryForEachTest();

  it("is set up empty, restored by the command, and restored by the node itself", async function () {
    const disk = mountSmallFileSystem(300);
    if (typeof disk === "string") {
      console.log(`skipped: ${disk}`);
      this.skip();
    }
    closeWithTest({ close: () => disk.remove() });
    const [dataDir, backup, config] = ["data", "backup", "n1.yaml"].map((name) => join(cwd(), name)) as [
      string,
      string,
      string,
    ];
    const [client, peer] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`) as [string, string];
    const giveDisk = (): void => {
      mkdirSync(dataDir);
      symlinkSync(disk.path, join(dataDir, "groups"));
    };
    giveDisk();
    mkdirSync(backup);
    writeFileSync(join(cwd(), "key"), "ab".repeat(32));
    const settings = {
      name: "n1",
      "data-dir": dataDir,
      "listen-client": client,
      "listen-peer": peer,
      "initial-cluster": `n1=${peer}`,
    };
    const more = {
      auto: true,
      "backup-to": backup,
      "backup-key-file": join(cwd(), "key"),
      "backup-every-ms": 50,
      "log-level": "silent",
    };
    writeFileSync(config, JSON.stringify({ ...settings, ...more }));

    /** Runs the node until its backup has the new value, and returns the value that it had at its start. */
    async function replaceValue(value: string, autoRestore = false) {
      const node = await startNode(parseNodeOptions({ config, autoRestore }, {}));
      const reader = await until("it serves", () => connect({ endpoints: [client] }));
      const { previous, revision } = await until("it writes", () =>
        reader.put("key", value, { previous: true }),
      );
      await until("the backup has it", async () => (await node.status()).backup?.revision === revision);
      await reader.close();
      await node.close();
      return { found: previous?.text(), revision };
    }

    const { revision } = await replaceValue("good");
    await replaceValue("ruined");
    const { code, err } = await raftkv([
      "backup",
      "restore",
      backup,
      "--config",
      config,
      "--revision",
      String(revision),
    ]);
    expect(code, err).to.equal(0);
    expect(readdirSync(disk.path).filter((name) => name.startsWith("before-restore-"))).to.have.length(1);
    expect(await replaceValue("later")).to.include({ found: "good" });

    for (const path of [dataDir, join(disk.path, "1")]) rmSync(path, { recursive: true });
    giveDisk();
    expect(await replaceValue("last", true)).to.include({ found: "later" });
  });
});
