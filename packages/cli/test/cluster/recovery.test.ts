import { appendFileSync, mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { expect } from "chai";
import { PATIENCE_MS, directoryForEachTest } from "@raftkv/kit";
import { nodeLogPath, readCluster, waitUntilServing, writeCluster } from "@raftkv/launcher";
import type { StartedCluster, StartedNode } from "@raftkv/launcher";
import { answerJson, deadEndpoint, fakeNode, statusOf } from "../support/fake-node.js";
import type { FakeNode } from "../support/fake-node.js";

/** Steps that a node takes before it serves. */
const STEPS = 20;
/** The time limit is far shorter than the steps take, so the wait succeeds only if progress renews the limit. */
const LIMIT_MS = 1;

describe("waitUntilServing", () => {
  const directory = directoryForEachTest();
  const { signal } = new AbortController();
  const nodes: FakeNode[] = [];
  afterEach(async () => {
    for (const node of nodes.splice(0)) await node.close();
  });

  /**
   * Starts a fake node and returns its endpoint. The node drops each connection while `status` returns null, and
   * answers /ready according to `isReady`.
   */
  const answering = async (status: () => object | null, isReady: () => boolean): Promise<string> => {
    const node = await fakeNode((request, response) => {
      const answer = status();
      if (answer === null) response.destroy();
      else if (request.url === "/ready") answerJson(response, isReady() ? 200 : 503, {});
      else answerJson(response, 200, answer);
    });
    nodes.push(node);
    return node.endpoint;
  };

  /** Describes a cluster with one node for each endpoint. Every poll calls `ended` to ask if a node has exited. */
  const clusterOf = (
    clients: readonly string[],
    ended: (name: string) => ReturnType<StartedNode["ended"]> = () => null,
  ): StartedCluster => {
    const state = {
      nodes: clients.map((client, at) => ({
        name: `n${at + 1}`,
        client,
        peer: client,
        pid: 4711,
        created: false,
      })),
      stopRequested: false,
    };
    writeCluster(directory(), state);
    const started = state.nodes.map(({ name, pid }): StartedNode => ({
      name,
      pid,
      ended: () => ended(name),
      logFromByte: 0,
    }));
    return { directory: directory(), state, resumed: true, started, tls: null, servesEtcd: true };
  };

  const logProgress = (name: string, segments: number): void => {
    const path = nodeLogPath(directory(), name);
    mkdirSync(dirname(path), { recursive: true });
    const msg = `read ${segments} of ${STEPS} segments of the log`;
    appendFileSync(path, `${JSON.stringify({ level: 30, opening: "log", segments, msg })}\n`);
  };

  it("keeps waiting while a node reports progress in reading its log", async () => {
    let segments = 0;
    const client = await answering(
      () => (segments < STEPS ? null : statusOf()),
      () => true,
    );
    const cluster = clusterOf([client], (name) => {
      if (segments < STEPS) logProgress(name, (segments += 1));
      return null;
    });
    const told: string[] = [];
    const onRecovering = (line: string): void => void told.push(line);
    expect(await waitUntilServing(cluster, { limitMs: LIMIT_MS, signal, onRecovering })).to.equal(null);
    expect(told[0]).to.match(/^recovering: n1 read \d+ of 20 segments of the log$/);
  });

  it("keeps waiting while a node's applied index advances", async () => {
    let appliedIndex = 0;
    const client = await answering(
      () => statusOf({ appliedIndex: (appliedIndex += 1), lastIndex: 2 * STEPS }),
      () => appliedIndex >= 2 * STEPS,
    );
    const told: string[] = [];
    const onRecovering = (line: string): void => void told.push(line);
    await waitUntilServing(clusterOf([client]), { limitMs: LIMIT_MS, signal, onRecovering });
    expect(told[0]).to.match(/^recovering: n1 applied the log up to \d+ of 40$/);
    expect(told.length).to.be.greaterThan(STEPS / 2);
  });

  for (const [how, others] of [
    ["were removed", []],
    [
      "were replaced by others of their names",
      ["n2", "n3"].map((name) => ({ name, serverId: `new ${name}` })),
    ],
  ] as const) {
    it(`waits for the exit of nodes that ${how} but do not know it yet`, async () => {
      const members = [{ name: "n1", serverId: "s1" }, ...others];
      // After this many requests, each node exits with 77, the exit code of a removed member.
      const looksLeft = new Map([
        ["n2", 3],
        ["n3", 6],
      ]);
      const leaving = (name: string): Promise<string> =>
        answering(
          () => {
            looksLeft.set(name, (looksLeft.get(name) ?? 0) - 1);
            return statusOf({ name, serverId: `old ${name}`, role: "follower" });
          },
          () => false,
        );
      const staying = await answering(
        () => statusOf({ members }),
        () => true,
      );
      const cluster = clusterOf([staying, await leaving("n2"), await leaving("n3")], (name) =>
        (looksLeft.get(name) ?? 1) > 0 ? null : { code: 77, signal: null },
      );
      expect(await waitUntilServing(cluster, { limitMs: PATIENCE_MS, signal })).to.equal(null);
      expect(cluster.started.map((node) => node.ended()?.code ?? null)).to.deep.equal([null, 77, 77]);
    });
  }

  it("fails with START_FAILED when no node makes progress", async () => {
    const client = await answering(statusOf, () => false);
    const waiting = waitUntilServing(clusterOf([client]), { limitMs: LIMIT_MS, signal });
    const failure: unknown = await waiting.catch((error: unknown) => error);
    expect(failure).to.include({ code: "START_FAILED", exitCode: 3 });
    const { message } = failure as Error;
    expect(message).to.contain("no leader is serving, and no node made progress within 1ms; their logs are ");
  });

  it("returns once a majority serves, and names the node that is still reading its log", async () => {
    const serving = await answering(statusOf, () => true);
    const cluster = clusterOf([serving, serving, await deadEndpoint()]);
    logProgress("n3", 5);
    expect(await waitUntilServing(cluster, { limitMs: PATIENCE_MS, signal })).to.equal(
      "still starting: n3 read 5 of 20 segments of the log",
    );
    expect(readCluster(directory())?.nodes.map(({ created }) => created)).to.deep.equal([true, true, true]);
  });

  it("does not count the progress of serving nodes while it waits for a node that hangs", async () => {
    let appliedIndex = 0;
    const serving = await answering(
      () => statusOf({ appliedIndex: (appliedIndex += 1), lastIndex: appliedIndex }),
      () => true,
    );
    const cluster = clusterOf([serving, serving, await deadEndpoint()]);
    expect(await waitUntilServing(cluster, { limitMs: LIMIT_MS, signal })).to.equal(
      "still starting: n3 does not answer",
    );
    expect(readCluster(directory())?.nodes.map(({ created }) => created)).to.deep.equal([true, true, false]);
  });
});
