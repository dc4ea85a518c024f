// A user's program that needs every entry point of `raftkv`, by `import` and by `require`.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { connect } from "raftkv";
import { keyvStore } from "raftkv/adapters";
import { embedNode } from "raftkv/embed";
import { durableStreams } from "raftkv/http";
import { parseNodeOptions } from "raftkv/node";
import { freePorts, startTestCluster } from "raftkv/testing";
import { checkConsole } from "./console.mjs";

const require = createRequire(import.meta.url);
assert.equal(require("raftkv").connect, connect);
assert.equal(require("raftkv/adapters").keyvStore, keyvStore);
assert.equal(require("raftkv/embed").embedNode, embedNode);
assert.equal(require("raftkv/http").durableStreams, durableStreams);
assert.equal(require("raftkv/node").parseNodeOptions, parseNodeOptions);
assert.equal(require("raftkv/testing").startTestCluster, startTestCluster);

const cluster = await startTestCluster({ nodes: 1 });
const client = await connect({ endpoints: [...cluster.endpoints] });
await client.put("key", "value");
assert.equal((await client.get("key"))?.text(), "value");
const streams = durableStreams(client, { authorize: () => true });
assert.equal((await streams.fetch(new Request("http://localhost/log", { method: "PUT" }))).status, 201);
await streams.close();
const { version } = await cluster.node(await cluster.leader()).status();
assert.equal(version, require("raftkv/package.json").version);
await checkConsole(cluster.endpoints[0]);
await client.close();
await cluster.close();

const [peer, address] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
const dataDir = mkdtempSync("embedded-");
const node = await embedNode({ name: "a", dataDir, members: { a: { peer, client: address } } });
await node.ready({ timeoutMs: 45_000 });
await (await node.client()).put("key", "value");
await checkConsole(address);
await node.close();
rmSync(dataDir, { recursive: true });
console.log("ok");
