import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect } from "chai";
import { metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { REPLY_ERROR, getRequest } from "@raftkv/protocol";
import type { NodeStatus } from "@raftkv/node";
import { ask } from "../../support/http.js";
import { RawClient } from "../../support/raw-client.js";
import { tamperWithValue } from "../../support/tampered-store.js";

const CONSTANT_CHECKS = { hashCheckIntervalMs: "100", hashCheckPercent: "100" };

async function statusOf(nodes: LocalNodes, name: string): Promise<NodeStatus> {
  return JSON.parse((await ask(nodes.endpoint(name), "/v1/status")).text) as NodeStatus;
}

/** Waits until the node's status meets the condition, and returns that status. */
function untilStatus(nodes: LocalNodes, name: string, what: string, holds: (status: NodeStatus) => boolean) {
  return until(`${name} ${what}`, async () => {
    const status = await statusOf(nodes, name);
    return holds(status) ? status : null;
  });
}

/** Waits until the node has matched a majority at an index beyond `above`, and returns that index. */
async function untilCompared(nodes: LocalNodes, name: string, above: number): Promise<number> {
  const status = await untilStatus(nodes, name, "was compared", (now) => now.hashComparedIndex > above);
  return status.hashComparedIndex;
}

async function hasLeader(nodes: LocalNodes): Promise<boolean> {
  return (await nodes.statuses()).some(({ role }) => role === "leader");
}

/** Puts keys through the client library, which retries if the leader changes. */
async function putKeys(nodes: LocalNodes, count: number): Promise<void> {
  const client = await nodes.connect();
  try {
    await Promise.all(Array.from({ length: count }, (_, at) => client.put(`key ${at}`, `value ${at}`)));
  } finally {
    await client.close();
  }
}

/** Restarts a node with a wrong value for `key`, which no checksum detects. */
async function restartWithWrongValue(nodes: LocalNodes, name: string, key: string): Promise<void> {
  await nodes.stop(name);
  await tamperWithValue(nodes.option(name).dataDir, key);
  await nodes.launch(name);
}

/** Waits until `bad` fails, and checks that it names the `good` members and serves nothing. */
async function expectQuarantined(nodes: LocalNodes, bad: string, good: string[]): Promise<void> {
  const status = await untilStatus(nodes, bad, "knows that it differs", ({ failure }) => failure !== null);
  expect(status).to.include({ role: "failed", leader: null });
  expect(status.failure?.code).to.equal("REPLICA_DIFFERS");
  expect(status.failure?.message).to.contain(good.join(", ")).and.to.contain("must be replaced");
  const endpoint = nodes.endpoint(bad);
  for (const path of ["/ready", "/health"]) {
    const response = await ask(endpoint, path);
    expect(response.status, path).to.equal(503);
    expect(JSON.parse(response.text), path).to.include({ code: "REPLICA_DIFFERS" });
  }
  expect(await metricOf(endpoint, "raftkv_failed")).to.equal(1);
  expect(await metricOf(endpoint, "raftkv_hash_differs")).to.equal(1);
  const client = await RawClient.greeted(endpoint);
  const reply = await client.one(getRequest(1, 0, Buffer.from("key 77"), false, 0));
  expect(reply, "serializable reads too").to.include({
    op: REPLY_ERROR,
    code: "UNAVAILABLE",
    retryable: true,
  });
  client.close();
}

/** A node that receives the wrong hash before the other correct one first reports a tie, which is no verdict. */
function hasVerdict({ hashAlarm }: NodeStatus): boolean {
  return hashAlarm !== null && !hashAlarm.includes("no majority says yet");
}

describe("background hash checks", () => {
  it("quarantine a replica that differs, for good, while the others name it and keep serving", async () => {
    const nodes = await startCluster({ nodes: 3, witnesses: 0, settings: CONSTANT_CHECKS });

    // Equal replicas raise no alarm, even under writes.
    await putKeys(nodes, 300);
    const firstCompared = await untilCompared(nodes, "n2", 0);
    await putKeys(nodes, 300);
    await untilCompared(nodes, "n2", firstCompared);
    for (const name of ["n1", "n2", "n3"]) await untilCompared(nodes, name, 0);
    for (const status of await nodes.statuses()) {
      expect(status).to.include({ hashAlarm: null, failure: null });
      expect(await metricOf(nodes.endpoint(status.name), "raftkv_hash_differs")).to.equal(0);
    }

    // A replica with a wrong value quarantines itself.
    const bad = (await nodes.leader()).name;
    const good = ["n1", "n2", "n3"].filter((name) => name !== bad);
    await restartWithWrongValue(nodes, bad, "key 77");
    await expectQuarantined(nodes, bad, good);
    expect(existsSync(join(nodes.option(bad).dataDir, "quarantine.json"))).to.equal(true);

    // The others name it, and keep serving.
    for (const name of good) {
      const status = await untilStatus(nodes, name, "knows of it", hasVerdict);
      expect(status).to.include({ hashAlarm: `${bad} differs from the majority`, failure: null });
      expect(await metricOf(nodes.endpoint(name), "raftkv_hash_differs")).to.equal(1);
    }
    await until("the others have a leader", () => hasLeader(nodes));
    await putKeys(nodes, 10);

    // The quarantine survives a restart, and the node does not count towards a majority.
    await nodes.stop(bad);
    await nodes.launch(bad);
    await expectQuarantined(nodes, bad, good);
    const { lastIndex } = await nodes.leader();
    await nodes.stop(good[0] ?? "");
    await until("the last good member does not lead", async () => !(await hasLeader(nodes)));
    expect((await statusOf(nodes, bad)).lastIndex).to.be.at.most(lastIndex);
  });

  it("raise an alarm but stop neither of two differing replicas, as a witness has no hash (R24)", async () => {
    const nodes = await startCluster({ nodes: 3, witnesses: 1, settings: CONSTANT_CHECKS });
    await putKeys(nodes, 100);
    // Wait for a check after the puts. n2 has then applied them, and will not replay them over the changed value.
    await untilCompared(nodes, "n1", (await statusOf(nodes, "n1")).lastIndex);
    await restartWithWrongValue(nodes, "n2", "key 5");
    for (const name of ["n1", "n2"]) {
      const status = await untilStatus(
        nodes,
        name,
        "raises the alarm",
        ({ hashAlarm }) => hashAlarm !== null,
      );
      expect(status.failure).to.equal(null);
      expect(status.hashAlarm).to.match(
        /differ at index \d+, and no majority says yet which is right: n1 .*, n2 /,
      );
    }
    expect(await statusOf(nodes, "n3"), "the witness").to.include({ hashAlarm: null, hashComparedIndex: 0 });
    await putKeys(nodes, 10);
  });
});
