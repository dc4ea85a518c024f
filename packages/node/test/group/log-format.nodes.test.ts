import { join } from "node:path";
import { expect } from "chai";
import { LOG_FORMAT, NO_SESSION, encodeInto, encodedSize } from "@raftkv/fsm";
import { until } from "@raftkv/kit";
import { planCluster, startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { Op, putRequest } from "@raftkv/protocol";
import { LogWriter, encodeFrame, groupId, logIndex, serverId, term } from "raft-ts";
import { exitCodeOf } from "../../dist/base/errors.js";
import { formatOfAll } from "../../dist/group/log-format.js";
import { RawClient } from "../support/raw-client.js";

/** These parts make a node act as an old version, which supports only log format 1. */
const OLDER = { logFormat: 1 };

describe("log formats in a rolling upgrade", () => {
  it("formatOfAll returns the lowest format, or null if one is unknown or the members are changing", () => {
    const [a, b, c] = [serverId("a"), serverId("b"), serverId("c")];
    const configuration = { voters: [a], outgoing: [b], learners: [c], witnesses: [], autoLeave: false };
    const raftState = {
      configuration: { ...configuration, lease: null },
      configurationIndex: logIndex(4),
      commitIndex: logIndex(4),
    };
    const formats = new Map([a, b, c].map((server) => [server, 5]));
    const found = (): number | null => formatOfAll(raftState, (server) => formats.get(server) ?? null);
    expect(found()).to.equal(5);
    for (const server of [a, b, c]) {
      formats.set(server, 3);
      expect(found(), `${server} is older`).to.equal(3);
      formats.delete(server);
      expect(found(), `${server} has not said`).to.equal(null);
      formats.set(server, 5);
    }
    expect(formatOfAll({ ...raftState, configurationIndex: logIndex(5) }, () => 5)).to.equal(null);
    const added = { name: "d", id: null, peer: "d:1", client: null, witness: false, willVote: true };
    const directory = { members: [added], removed: [] };
    const waiting = { ...raftState, configuration: { ...raftState.configuration, directory } };
    expect([1, 2].map((inForce) => formatOfAll(waiting, () => 5, inForce))).to.deep.equal([5, null]);
  });

  describe("a node that meets a newer format", () => {
    let nodes: LocalNodes;

    async function put(count: number): Promise<void> {
      const client = await RawClient.greeted(nodes.endpoint((await nodes.leader()).name));
      for (let at = 1; at <= count; at += 1) {
        const reply = await client.one(
          putRequest(at, 0, Buffer.from(`key ${at}`), Buffer.from("v"), 0, false),
        );
        expect(reply).to.include({ op: Op.put });
      }
      client.close();
    }

    async function formatIs(names: readonly string[], format: number): Promise<void> {
      for (const name of names) {
        await until(
          `${name} has format ${format}`,
          async () => (await nodes.status(name)).logFormat === format,
        );
      }
    }

    /** Starts the node, and returns the error that it exits with. */
    async function failureOf(name: string): Promise<Error> {
      const node = await nodes.launch(name);
      const failure = await node.ended.then(
        () => null,
        (error: unknown) => error as Error,
      );
      await nodes.stop(name);
      if (failure === null) throw new Error("it ended without a failure");
      return failure;
    }

    function expectNewer(failure: Error, found: number, known: number): void {
      expect(failure).to.have.property("code", "NEWER_FORMAT");
      expect(failure.message).to.contain(`of format ${found}`).and.contain(`formats up to ${known}`);
      expect(exitCodeOf(failure)).to.equal(2);
    }

    /** Appends an entry with these command bytes to the log of a stopped node. */
    async function appendTo(name: string, command: readonly number[]): Promise<void> {
      const log = await LogWriter.open({ dir: join(nodes.option(name).dataDir, "wal") });
      const last = (log.shapes(groupId(1))?.to ?? 1) - 1;
      const hardState = log.recovered(groupId(1))?.hardState ?? null;
      const header = {
        group: groupId(1),
        term: hardState?.currentTerm ?? term(1),
        index: logIndex(last + 1),
        kind: "command",
      } as const;
      const entries = [encodeFrame(header, Buffer.from(command))];
      const seq = log.append({ group: groupId(1), hardState, base: null, entries });
      await new Promise<void>((resolve, reject) => {
        log.durability.wait(seq, (error) => (error === null ? resolve() : reject(error)));
      });
      await log.close();
    }

    it("exits with NEWER_FORMAT at startup if its log or its checkpoint has that format", async () => {
      nodes = await planCluster({ nodes: 1 });
      await nodes.launch("n1");
      await formatIs(["n1"], LOG_FORMAT);
      // A kill leaves no checkpoint, so only the log has the newer format.
      await nodes.kill("n1");
      nodes.parts.set("n1", OLDER);
      expectNewer(await failureOf("n1"), LOG_FORMAT, 1);
      nodes.parts.delete("n1");
      await nodes.start("n1");
      await put(1);
      // A clean stop takes a checkpoint, which then has the newer format.
      await nodes.stop("n1");
      nodes.parts.set("n1", OLDER);
      expectNewer(await failureOf("n1"), LOG_FORMAT, 1);
    });

    it("exits with NEWER_FORMAT for an uncommitted entry whose first byte names that format @ci", async () => {
      nodes = await startCluster({ nodes: 2 });
      await put(1);
      await nodes.stop("n1");
      await nodes.stop("n2");
      await appendTo("n1", [LOG_FORMAT + 1, 200, 7]);
      expectNewer(await failureOf("n1"), LOG_FORMAT + 1, LOG_FORMAT);
    });

    it("exits with NEWER_FORMAT, not a store failure, if the leader sends it such an entry @ci", async () => {
      nodes = await planCluster({ nodes: 2 });
      for (const name of ["n1", "n2"]) nodes.parts.set(name, OLDER);
      await nodes.start();
      await put(1);
      // Stop n1 last so that it has the longest log. A new leader's first entry may not reach a node that is stopping.
      await nodes.stop("n2");
      await nodes.stop("n1");
      // A hash check needs log format 2. Only n1 is upgraded, and it sends the entry to n2 once it leads.
      const hashCheck = new Uint8Array(encodedSize({ kind: "hashCheck" }, NO_SESSION));
      encodeInto({ kind: "hashCheck" }, NO_SESSION, 0, hashCheck, 0);
      await appendTo("n1", [...hashCheck]);
      nodes.parts.delete("n1");
      await nodes.launch("n1");
      expectNewer(await failureOf("n2"), 2, 1);
    });
  });
});
