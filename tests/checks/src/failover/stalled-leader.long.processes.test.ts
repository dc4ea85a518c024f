import { rmSync } from "node:fs";
import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import { connect } from "@raftkv/client";
import { PATIENCE_MS, temporaryDirectory, until } from "@raftkv/kit";
import {
  CLIENT_PATH,
  Op,
  PROTOCOL_VERSION_MAX,
  PROTOCOL_VERSION_MIN,
  decodeNodeFrame,
  encodeHello,
  encodeRequests,
  getRequest,
} from "@raftkv/protocol";
import type { Reply } from "@raftkv/protocol";
import { expect } from "chai";
import { WebSocket } from "ws";
import { Testbed } from "@raftkv/jepsen-lite/run/testbed/testbed";

const KEY = "stalled";

/** A client that only ever talks to one node. The real client library would follow redirects to the new leader. */
class StubbornClient {
  readonly replies = new Map<number, Reply>();
  readonly #socket: WebSocket;
  #lastId = 0;

  private constructor(socket: WebSocket) {
    this.#socket = socket;
    let isGreeted = false;
    socket.on("message", (data) => {
      if (!isGreeted) {
        isGreeted = true;
        return;
      }
      const frame = decodeNodeFrame(data as Buffer);
      if (frame.kind === "replies")
        for (const reply of frame.replies) this.replies.set(reply.requestId, reply);
    });
    socket.on("error", () => undefined);
  }

  static async open(endpoint: string): Promise<StubbornClient> {
    const socket = new WebSocket(`ws://${endpoint}${CLIENT_PATH}`, { perMessageDeflate: false });
    await new Promise((resolve, reject) => socket.once("open", resolve).once("error", reject));
    const [versionMin, versionMax] = [PROTOCOL_VERSION_MIN, PROTOCOL_VERSION_MAX];
    socket.send(encodeHello({ versionMin, versionMax, clusterId: null, clientName: "stubborn" }));
    return new StubbornClient(socket);
  }

  /** Sends a linearizable get and returns its request id, without waiting for the reply. */
  get(): number {
    this.#lastId += 1;
    this.#socket.send(encodeRequests([getRequest(this.#lastId, 0, Buffer.from(KEY), true, 0)], null));
    return this.#lastId;
  }

  /** Returns the value that a get was answered with, or null if there is no reply yet or it is a refusal. */
  valueFor(requestId: number): string | undefined | null {
    const reply = this.replies.get(requestId);
    return reply?.op === Op.get ? reply.value?.toString() : null;
  }

  close(): void {
    this.#socket.terminate();
  }
}

describe("a leader that is stopped while it has a lease (R19)", () => {
  let dir: string;
  let cluster: Testbed | null = null;
  const open: { close(): Promise<void> | void }[] = [];

  before(() => {
    dir = temporaryDirectory({ disk: true });
  });
  afterEach(async () => {
    for (const one of open) await one.close();
    await cluster?.close();
  });
  after(() => rmSync(dir, { recursive: true, force: true }));

  it("serves no stale read when it resumes, although it cannot hear of the new leader", async () => {
    const started = await Testbed.start({ nodes: 3, dir, env: LIGHT_NODES, shim: null, disk: null });
    cluster = started;
    const { network, processes } = cluster;
    await processes.settled();
    const endpointsOf = (names: readonly string[]): string[] => names.map((name) => processes.endpoint(name));
    const client = await connect({ endpoints: endpointsOf(cluster.names), timeoutMs: PATIENCE_MS });
    open.push(client);
    await client.put(KEY, "old");
    await client.leaderLeases.on();
    await until("the leader has a lease", async () => (await client.leaderLeases.show()).remainingMs > 0);
    const old = await until("there is a leader", () => started.leader());
    const others = cluster.names.filter((name) => name !== old);
    const stubborn = await StubbornClient.open(processes.endpoint(old));
    open.push(stubborn);
    const before = stubborn.get();
    await until("it answers", () => stubborn.replies.has(before));

    // The leader is stopped and cut off from its peers, and the others overwrite the key.
    processes.pause(old);
    for (const other of others) {
      network.setPeer(old, other, { cut: true });
      network.setPeer(other, old, { cut: true });
    }
    const elsewhere = await connect({ endpoints: endpointsOf(others), timeoutMs: PATIENCE_MS });
    open.push(elsewhere);
    await until("another leader takes a write", async () => {
      await elsewhere.put(KEY, "new", { timeoutMs: 1_000 });
      return true;
    });

    // These reads wait in the old leader's socket buffer when it resumes, and more reads follow.
    const buffered = Array.from({ length: 100 }, () => stubborn.get());
    const later: number[] = [];
    processes.resume(old);
    await until("it answers the buffered reads", () => {
      later.push(stubborn.get());
      return buffered.every((id) => stubborn.replies.has(id));
    });

    network.heal({ dropHeld: true });
    await until("it reads the new value", () => {
      const previousRequest = stubborn.get() - 1;
      return stubborn.valueFor(previousRequest) === "new";
    });
    const values = [...buffered, ...later].map((id) => stubborn.valueFor(id));
    expect(values.filter((value) => value !== null && value !== "new")).to.deep.equal([]);
  });
});
