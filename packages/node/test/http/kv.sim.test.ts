import { until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";

describe("/kv under faults", () => {
  it("applies each acknowledged If-Match update exactly once, and no refused one (C1, C10)", () =>
    simulate({ settings: { requestTimeoutMs: 1_000 } }, async (cluster) => {
      const random = cluster.world.random.fork();
      const client = await cluster.connect({ timeoutMs: 30_000 });
      await client.put("list", "start");
      const ask = (line: string, headers = {}, body = "") =>
        cluster
          .request(random.pick(cluster.names), line, headers, body)
          .catch(() => ({ status: 504, text: "" }));
      const [acknowledged, unknown] = [["start"], [] as string[]];
      let [count, isOver] = [0, false];
      // Three writers append unique numbers to one value by compare-and-set, while `faults` kills four leaders.
      const update = async (): Promise<void> => {
        const before = acknowledged.at(-1);
        const read = await ask("GET /kv/list?prefix");
        if (read.status !== 200) return;
        const [{ modRevision, value }] = JSON.parse(read.text).entries;
        expect(value.split(" "), "a read is linearizable").to.include(before);
        const item = String((count += 1));
        const { status } = await ask("PUT /kv/list", { "if-match": `"${modRevision}"` }, `${value} ${item}`);
        if (status === 200) acknowledged.push(item);
        else if (status === 504) unknown.push(item);
        else expect(status).to.be.oneOf([412, 503]);
      };
      const writer = async (): Promise<void> => {
        for (;;) {
          await update();
          if (isOver) return;
          await pause(random.between(1, 80));
        }
      };
      const faults = async (): Promise<void> => {
        for (let round = 0; round < 4; round += 1) {
          const goal = acknowledged.length + 5;
          await until("updates succeed", () => acknowledged.length >= goal);
          const { name } = await cluster.leader();
          const mends = cluster.names
            .filter((other) => other !== name)
            .map((other) => cluster.cut(other, name));
          await pause(random.pick([0, 100, 1_500]));
          cluster.kill(name);
          for (const mend of mends) mend();
          await pause(700);
          cluster.launch(name);
          await until("it runs", () => cluster.running.includes(name));
        }
        isOver = true;
      };
      await Promise.all([writer(), writer(), writer(), faults()]);
      const items = (await client.get("list"))?.text().split(" ");
      expect(items?.filter((item) => !unknown.includes(item))).to.have.members(acknowledged);
    }));

  it("answers 504 for an unknown outcome and 503 for no effect, and lets a read await an election", () =>
    simulate({}, async (cluster, { name }) => {
      await cluster.request(name, "PUT /kv/key", {}, "old");
      for (const other of cluster.names) if (other !== name) cluster.kill(other);
      const unknown = await cluster.request(name, "PUT /kv/other");
      expect([unknown.status, JSON.parse(unknown.text).code]).to.deep.equal([504, "OUTCOME_UNKNOWN"]);
      for (const line of ["PUT /kv/key", "GET /kv/key"])
        expect(await cluster.request(name, line)).to.include({ status: 503 });
      const read = cluster.request(name, "GET /kv/key");
      await pause(300);
      await cluster.start(...cluster.names.filter((other) => other !== name));
      expect(await read).to.deep.equal({ status: 200, text: "old" });
    }));
});
