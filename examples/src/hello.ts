// Puts a key, reads it and deletes it. Start a cluster with `npm start`, then run this in another terminal:
//
//     node examples/dist/hello.js                                    # the cluster of `npm start`
//     node examples/dist/hello.js 127.0.0.1:7401,127.0.0.1:7402      # some nodes of any other cluster
import { connect } from "raftkv";

const endpoints = (
  process.argv[2] ??
  process.env["RAFTKV_ENDPOINTS"] ??
  "127.0.0.1:7401,127.0.0.1:7402,127.0.0.1:7403"
).split(",");

// One reachable endpoint is enough. The client uses it to find the leader, and follows leader changes.
const client = await connect({ endpoints });

try {
  // Keys and values are strings or bytes. When the promise resolves, a majority of the nodes has the put on disk.
  const put = await client.put("greeting", "hello");
  console.log(`put at revision ${put.revision}`);

  // A get is linearizable: it sees every write, from any client, that was acknowledged before the call.
  const found = await client.get("greeting");
  console.log(`get: ${found?.text()}, changed at revision ${found?.modRevision}, version ${found?.version}`);

  // Any node may answer a serializable get from its local state. That saves a round trip, but the value may be stale.
  const perhapsStale = await client.get("greeting", { consistency: "serializable" });
  console.log(`serializable get: ${perhapsStale?.text() ?? "nothing there yet"}`);

  const deletion = await client.delete("greeting");
  console.log(`deleted ${deletion.deleted} key at revision ${deletion.revision}`);

  // A get of a missing key returns null.
  console.log("get:", await client.get("greeting"));
} finally {
  // An open connection would keep the process alive.
  await client.close();
}
