import { codeOf, until } from "@raftkv/kit";
import { pause, simulate } from "@raftkv/kit/sim";
import { expect } from "chai";

const LOGIN = { user: "root", password: "a long password" };

describe("a serializable mirror", () => {
  for (const hasLogin of [false, true])
    for (const hasRestarted of [false, true])
      it(`starts without a majority and catches up (login: ${hasLogin}, member restarted: ${hasRestarted})`, () =>
        simulate({ settings: { authWithoutPeerTls: true } }, async (cluster) => {
          const first = await cluster.connect();
          await first.put("app/host", "old");
          if (hasLogin) {
            await first.auth.addUser(LOGIN.user, LOGIN.password);
            await first.auth.grant("root", "root");
            await first.auth.enable();
          }
          await first.close();
          await cluster.settled();
          for (const name of ["n2", "n3"]) cluster.kill(name);
          if (hasRestarted) {
            await cluster.stop("n1");
            cluster.launch("n1");
          }
          await pause(10_000);

          const client = await cluster.connect(hasLogin ? LOGIN : {});
          expect(await codeOf(client.mirror({ prefix: "app/" }))).to.be.oneOf(["TIMEOUT", "UNAVAILABLE"]);
          const seen: unknown[] = [];
          const mirror = await client.mirror(
            { prefix: "app/" },
            { consistency: "serializable", onChange: ([change]) => seen.push(change?.value) },
          );
          expect(mirror.get("app/host")).to.equal("old");
          await until("it knows of the outage", () => !mirror.connected);

          await cluster.start("n2", "n3");
          await client.put("app/host", "new", { timeoutMs: 30_000 });
          await until("it has caught up", () => mirror.connected && seen.length > 0);
          expect(seen).to.deep.equal(["new"]);
        }));
});
