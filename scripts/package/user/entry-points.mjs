// A user's program that needs every entry point of `raftkv`, by `import` and by `require`.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { connect } from "raftkv";
import { parseNodeOptions } from "raftkv/node";
import { startTestCluster } from "raftkv/testing";

const require = createRequire(import.meta.url);
assert.equal(require("raftkv").connect, connect);
assert.equal(require("raftkv/node").parseNodeOptions, parseNodeOptions);
assert.equal(require("raftkv/testing").startTestCluster, startTestCluster);

const cluster = await startTestCluster({ nodes: 1 });
const client = await connect({ endpoints: [...cluster.endpoints] });
await client.put("key", "value");
assert.equal((await client.get("key"))?.text(), "value");
const { version } = await cluster.node(await cluster.leader()).status();
assert.equal(version, require("raftkv/package.json").version);
await client.close();
await cluster.close();
console.log("ok");
