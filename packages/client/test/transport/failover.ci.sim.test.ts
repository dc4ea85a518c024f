import { simulate } from "@raftkv/kit/sim";
import { expect } from "chai";
import { numbered, numbers, seqs } from "../support/real-cluster.js";

const RECORDS = 120;

describe("a client whose leader is killed", () => {
  it("writes, follows and consumes each record of a stream exactly once (F3, C11, C12)", () =>
    simulate({}, async (cluster, { name: leader }) => {
      const client = await cluster.connect();
      const [stream, effects] = [client.stream("records"), client.stream("effects")];
      const end = { seq: RECORDS };
      const following = seqs(stream, { follow: true, end });
      const consuming = stream.consume("position", (record, tx) => tx.append(effects.name, [record]), {
        end,
        batchSize: 20,
      });
      const writer = stream.writer({ maxBatchRecords: 3, batchTimeoutMs: 100_000 });
      const reported: unknown[] = [];
      for (const seq of numbers(0, RECORDS)) {
        await writer.append(numbered(seq, seq + 1), (result, error) => {
          reported.push(result?.first ?? error);
          if (seq === RECORDS / 3) cluster.kill(leader);
        });
      }
      await writer.flush();
      await consuming;
      for (const found of [reported, await following, await seqs(stream), await seqs(effects)])
        expect(found).to.deep.equal(numbers(0, RECORDS));
    }));

  it("logs in again with its ticket, without needing the password", () =>
    simulate({}, async (cluster, { name: leader }) => {
      const { auth } = await cluster.connect({ user: "root", password: "of root" });
      await auth.addUser("root", "of root");
      await auth.grant("root", "root");
      await auth.addRole("steady");
      await auth.allow("steady", "readwrite", { prefix: "steady/" });
      await auth.addUser("steady", "secret");
      await auth.grant("steady", "steady");
      await auth.enable();
      let isKnown = true;
      const password = (): string => (isKnown ? "secret" : "forgotten");
      // With one endpoint the client has logged in at two nodes at most. The loop below restarts every node.
      const client = await cluster.connect({
        endpoints: [cluster.endpoint(leader)],
        user: "steady",
        password,
      });
      await client.put("steady/a", "");
      isKnown = false;
      for (const name of cluster.names) {
        cluster.kill(name);
        await cluster.start(name);
        await client.put("steady/a", name);
      }
      expect((await client.get("steady/a"))?.version).to.equal(4);
    }));
});
