import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { AddressInfo, Socket } from "node:net";
import { join } from "node:path";
import { expect } from "chai";
import { restoreSnapshot } from "@raftkv/node";
import { closeWithTest, httpGet, temporaryDirectory, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { raftkv } from "../support/captured.js";

const KEYS = 40;
const VALUE = Buffer.alloc(1_000_000, "v");

/** Returns the address of a proxy that drops a connection after `bytesMax` bytes, and the paths it was asked for. */
async function droppingProxy(
  endpoint: string,
  bytesMax: number,
): Promise<{ address: string; paths: string[] }> {
  const paths: string[] = [];
  const sockets: Socket[] = [];
  const server = createServer((near) => {
    const far = connect(Number(endpoint.split(":")[1]), "127.0.0.1");
    let bytes = 0;
    sockets.push(near, far);
    for (const socket of [near, far]) socket.on("error", () => undefined);
    near.on("data", (request) => {
      const [, path = ""] = request.toString().split(" ");
      paths.push(path);
    });
    near.pipe(far).pipe(near);
    far.on("data", ({ length }: Buffer) => {
      bytes += length;
      if (bytes > bytesMax) for (const socket of [near, far]) socket.destroy();
    });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  closeWithTest({
    close: async () => {
      for (const socket of sockets) socket.destroy();
      await once(server.close(), "close");
    },
  });
  return { address: `127.0.0.1:${(server.address() as AddressInfo).port}`, paths };
}

describe("raftkv snapshot save, over connections that drop", () => {
  it("resumes at the byte where each connection ended, and the file restores with monotonic progress", async () => {
    const cluster = await startCluster({ nodes: 1, settings: { maxSnapshotSaves: 1 } });
    const client = await cluster.connect();
    for (let key = 0; key < KEYS; key += 1) await client.put(`k${key}`, VALUE);
    // The snapshot has about 40 MB, so it needs more than ten connections of 3.3 MB.
    const { address, paths } = await droppingProxy(cluster.endpoint("n1"), 3_300_000);
    const directory = temporaryDirectory();
    const file = join(directory, "saved");
    const saved = await raftkv(["snapshot", "save", file, "--endpoints", address]);
    expect(saved, saved.err).to.include({ code: 0 });
    const [first, ...resumed] = paths.filter((path) => path.startsWith("/v1/snapshot"));
    expect(first).not.to.contain("resume=");
    for (const path of resumed) expect(path).to.contain("resume=");
    expect(resumed.length).to.be.at.least(10);

    // The node resumes neither the finished save, from any offset, nor a save that it does not know.
    const answerTo = async (path: string): Promise<string> =>
      (await httpGet(cluster.endpoint("n1"), path)).body;
    for (const offset of ["0", "-1", "1e9", "x"]) {
      const path = (resumed[0] ?? "").replace(/from=.*/, `from=${offset}`);
      expect(await answerTo(path), path).to.contain("cannot resume");
    }
    expect(await answerTo("/v1/snapshot?resume=other&from=0")).to.contain("cannot resume");

    // With `control`, a restore inspects the file, writes the store and reads it back. Each is a third of the progress.
    const shares: number[] = [];
    const { keys } = await restoreSnapshot({
      file,
      members: [{ name: "n1", host: "127.0.0.1", port: 1, witness: false }],
      targets: [{ name: "n1", dataDir: join(directory, "n1") }],
      bumpRevision: 0,
      markCompacted: false,
      control: true,
      onProgress: (bytes, total) => shares.push(bytes / total),
    });
    expect(keys).to.equal(KEYS);
    expect(shares).to.deep.equal(shares.toSorted((one, other) => one - other));
    expect(shares.filter((share) => share < 1 / 3).length, "while the file is inspected").to.be.above(10);
    expect(
      shares.filter((share) => share > 0.7 && share < 1),
      "while the store is read back",
    ).not.to.have.length(0);
    expect(shares.at(-1)).to.equal(1);
  });

  it("C7: a save whose client has gone frees its slot for the next save", async () => {
    const settings = { maxSnapshotSaves: 1, snapshotIdleMs: 600_000 };
    const cluster = await startCluster({ nodes: 1, settings });
    const client = await cluster.connect();
    for (let key = 0; key < KEYS; key += 1) await client.put(`k${key}`, VALUE);
    const endpoint = cluster.endpoint("n1");
    const cancelled = await fetch(`http://${endpoint}/v1/snapshot?resumable=true`);
    await cancelled.body?.cancel();
    const save = ["snapshot", "save", join(temporaryDirectory(), "saved"), "--endpoints", endpoint];
    await until("the next save succeeds", async () => (await raftkv(save)).code === 0);
  });
});
