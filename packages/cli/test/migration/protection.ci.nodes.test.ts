import { etcdApi } from "@raftkv/etcd";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { patient, raftkv } from "../support/captured.js";

/** Starts a node, which can also play etcd. Its client stays logged in as root. */
async function startSide() {
  const cluster = await startCluster({ nodes: 1, parts: { protocols: [etcdApi] } });
  const open = await cluster.connect();
  await open.auth.addUser("root", "pw");
  await open.auth.grant("root", "root");
  return {
    endpoint: cluster.endpoint("n1"),
    client: await cluster.connect({ user: "root", password: "pw" }),
  };
}

describe("a migration of protected keys", () => {
  for (const way of ["import", "export"])
    it(`by ${way} is refused while the target is open, unless --yes is given`, async () => {
      const [source, target] = await Promise.all([startSide(), startSide()]);
      const line =
        way === "import"
          ? `import --from-etcd ${source.endpoint} --from-user root --with-users --endpoints ${target.endpoint}`
          : `export --to-etcd ${target.endpoint} --to-user root --endpoints ${source.endpoint}`;
      const copy = (...more: string[]) =>
        raftkv(patient([...`${line} --replace --user root --password-file -`.split(" "), ...more]), {
          env: { RAFTKV_FROM_PASSWORD: "pw", RAFTKV_TO_PASSWORD: "pw" },
          input: Buffer.from("pw"),
        });
      const expectCopied = async (value: string, ...more: string[]): Promise<void> => {
        await source.client.put("secret", value);
        const { code, err } = await copy(...more);
        expect([code, (await target.client.get("secret"))?.text()], err).to.deep.equal([0, value]);
      };
      await expectCopied("open");

      await source.client.auth.enable();
      await source.client.put("secret", "protected");
      await source.client.auth.addUser("ann", null);
      const { code, err } = await copy();
      expect(err).to.match(/nothing was copied: .* has authentication.*\(NOT_CONFIRMED\)/);
      expect([code, (await target.client.get("secret"))?.text()]).to.deep.equal([2, "open"]);
      expect(await target.client.auth.users()).to.have.length(1);

      await expectCopied("confirmed", "--yes");
      await target.client.auth.enable();
      await expectCopied("protected");
    });
});
