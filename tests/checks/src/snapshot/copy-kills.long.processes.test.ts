import { readdirSync } from "node:fs";
import { join } from "node:path";
import { metricOf, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { LIGHT_NODES } from "@raftkv/kit/harness/light-nodes";
import { expect } from "chai";
import { killAt } from "./kill-at.js";

const SETTINGS = { checkpointEntries: 40, logKeepEntries: 5, snapshotBytesPerSecond: "1MiB" };
const RECEIVED = "raftkv_snapshot_received_bytes_total";
/** A number stands for that many arrivals of chunks. */
const STEPS = [1, 2, 3, 4, "verifying", "whole", "installed"] as const;

describe("real nodes that are killed while one copies the other's files (S22)", () => {
  for (const side of ["receiver", "sender"])
    it(`end with equal hashes and no file left over, at whichever step the ${side} dies`, async () => {
      const nodes = await startCluster({ processes: true, disk: true, settings: SETTINGS, env: LIGHT_NODES });
      const client = await nodes.connect();
      const groupOf = (name: string): string => join(nodes.dataDir(name), "groups", "1");
      const putSome = (bytes: number): Promise<unknown> =>
        Promise.all(
          Array.from({ length: 50 }, (_, at) => client.put(`k${bytes}/${at}`, Buffer.alloc(bytes))),
        );
      await putSome(24_000);
      for (const step of STEPS) {
        const { lastIndex, name: sender } = await nodes.settled();
        const [receiver = "", other = ""] = nodes.names.filter((name) => name !== sender);
        await nodes.kill(receiver);
        await until("only a snapshot can bring it back", async () => {
          await putSome(1);
          const firsts = [sender, other].map((name) =>
            metricOf(nodes.endpoint(name), "raftkv_raft_first_index"),
          );
          return Math.min(...(await Promise.all(firsts))) > lastIndex + 1;
        });
        const pids = { receiver: nodes.spawn(receiver), sender: (await nodes.status(sender)).pid };
        const victim = side === "sender" ? sender : receiver;
        if (typeof step === "number") {
          const seen = new Set([0]);
          const isReached = async (): Promise<boolean> =>
            seen.add(await metricOf(nodes.endpoint(receiver), RECEIVED)).size > step;
          await until(`step ${step} is reached`, isReached, { everyMs: 5 });
          await nodes.kill(victim);
        } else {
          const reached = await killAt(
            step,
            side === "sender" ? pids.sender : pids.receiver,
            groupOf(receiver),
          );
          if (step === "verifying") expect(reached).to.equal("receiving");
          await nodes.ended(victim);
        }
        await nodes.start(victim);
        expect(new Set((await nodes.converged()).map(({ stateHash }) => stateHash)).size).to.equal(1);
        await until(`nothing is left over after step ${step}`, () =>
          nodes.names.every((name) => {
            const [checkpoint, running, ...stores] = readdirSync(groupOf(name)).sort();
            return checkpoint === "checkpoint" && running === "running" && stores.length === 1;
          }),
        );
      }
    });
});
