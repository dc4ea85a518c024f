import { until } from "@raftkv/kit";
import { simulate } from "@raftkv/kit/sim";
import { expect } from "chai";

const PATIENT = { limitMs: 200_000 };

describe("a program that blocks its event loop again and again", () => {
  for (const sliceMs of [1_100, 2_400, 4_800])
    it(`for ${sliceMs} ms connects, logs in, keeps its connection and reconnects`, () =>
      simulate({ nodes: 1 }, async (cluster) => {
        const login = { user: "root", password: "of-root" };
        const root = await cluster.connect({ ...login, timeoutMs: 30_000 });
        await root.auth.addUser(login.user, login.password);
        await root.auth.grant("root", "root");
        await root.auth.enable();
        const program = cluster.newMachine("program").spawn((error) => cluster.world.fail(error));
        const seen: unknown[] = [];
        let slices = 0;
        const compute = (): void => {
          slices += 1;
          program.nowMs += sliceMs;
          program.setImmediate(compute);
        };
        const watch = async (): Promise<void> => {
          const client = await cluster.connect(login);
          for await (const { kv } of client.watch("flag", { fromRevision: 1 })) seen.push(kv?.text());
        };
        program.post(() => void watch().catch((error: unknown) => cluster.world.fail(error)));
        program.post(compute);
        await root.put("flag", "before");
        await until("the watch runs", () => seen.length === 1, PATIENT);

        const open = () =>
          [...cluster.world.network.sockets].filter(
            ({ destroyed, owner }) => owner === program && !destroyed,
          );
        const [[socket], idleUntil] = [open(), slices + 12];
        await until("the connection has been idle", () => slices > idleUntil, PATIENT);
        expect(socket?.destroyed).to.equal(false);

        await cluster.stop("n1");
        await cluster.start();
        await root.put("flag", "after");
        await until("the watch goes on", () => seen.length === 2, PATIENT);
        expect(seen).to.deep.equal(["before", "after"]);
      }));
});
