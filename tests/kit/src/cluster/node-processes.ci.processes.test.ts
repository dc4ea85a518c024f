import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { expect } from "chai";
import { httpGet, until } from "../index.js";
import { NodeFailure, startCluster } from "./index.js";

/** This program starts a node, prints its directory and address, and runs until it is killed. */
const CHECK = `
import { startCluster } from ${JSON.stringify(new URL("index.js", import.meta.url))};
const { dir, endpoints } = await startCluster({ processes: true, nodes: 1, disk: true });
process.stdout.write(JSON.stringify([dir, ...endpoints]));
`;

describe("the node processes of a check", () => {
  it("end when the check alone is interrupted, and their directory is removed", async () => {
    const check = spawn(process.execPath, ["--input-type=module", "--eval", CHECK], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    const [told] = (await once(check.stdout, "data")) as [Buffer];
    check.kill("SIGINT");
    const [, signal] = (await once(check, "close")) as [number | null, NodeJS.Signals | null];
    expect(signal).to.equal("SIGINT");
    const [dir, endpoint] = JSON.parse(told.toString()) as [string, string];
    await until("nobody listens any more", () =>
      httpGet(endpoint, "/v1/status").then(
        () => null,
        ({ code }: NodeJS.ErrnoException) => code === "ECONNREFUSED" || null,
      ),
    );
    expect(existsSync(dir)).to.equal(false);
  });

  it("are not waited for when one refuses to start: the error has its last words", async () => {
    const error = await startCluster({ processes: true, nodes: 1, flags: ["--tick-ms=0"] }).catch(
      (why: unknown) => why,
    );
    expect(error).to.be.instanceOf(NodeFailure);
    expect((error as Error).message).to.match(/^n1 ended with 2: .*--tick-ms/);
  });
});
