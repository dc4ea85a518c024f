import { execFile } from "node:child_process";
import { cpSync, rmSync } from "node:fs";
import { PATIENTLY, Random, byTier, forwarder, seed, skipFor, until } from "@raftkv/kit";
import { planCluster, startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { Build, ROOT } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES } from "./releases.js";

const RUNS = byTier(15, 100);

const current = new Build(ROOT);

async function health(...endpoints: string[]): Promise<{ code: number; output: string }> {
  const { exitCode, stderr, stdout } = await current.command([
    "health",
    "--endpoints",
    endpoints.join(),
    PATIENTLY,
  ]);
  return { code: exitCode, output: stdout + stderr };
}

for (const release of RELEASES.filter(({ version }) => ["0.10.0", "0.11.0"].includes(version)))
  describe(`health, with ${release.version} (C30)${release.version === "0.11.0" ? "" : " @long"}`, () => {
    let executable: string;
    before(async function () {
      skipFor(this, whyNoReleasedBuild(release));
      ({ executable } = await releasedBuild(release));
    });

    for (const advertised of ["their own addresses", "the balancer's address"])
      it(`judges its nodes through a load balancer, if they advertise ${advertised}`, async () => {
        const random = new Random(seed());
        const balancer: string = await forwarder((): string => random.pick(cluster.endpoints));
        const cluster = await startCluster({
          processes: true,
          builds: { n1: executable, n2: executable, n3: executable },
          settings: advertised === "their own addresses" ? {} : { advertiseClient: balancer },
        });
        await until("health passes", async () => (await health(...cluster.endpoints)).code === 0);
        const expectCode = async (expected: number): Promise<void> => {
          for (let run = 0; run < RUNS; run += 1) {
            const { code, output } = await health(balancer);
            expect(code, output).to.equal(expected);
          }
        };
        await expectCode(0);
        const { name: leader } = await cluster.leader();
        const [name = ""] = cluster.names.filter((one) => one !== leader);
        await cluster.kill(name);
        rmSync(cluster.dataDir(name), { recursive: true });
        cluster.spawn(name);
        await until("the empty node answers", () => cluster.look(name));
        await expectCode(1);
      });

    it("finds two of its processes for one member @long", async () => {
      const options = { processes: true, nodes: 1, builds: { n1: executable } } as const;
      const [cluster, twin] = [await startCluster(options), await planCluster(options)];
      await cluster.stop("n1");
      cpSync(cluster.dataDir("n1"), twin.dataDir("n1"), { recursive: true });
      for (const one of [cluster, twin]) await one.start();
      expect((await health(...cluster.endpoints, ...twin.endpoints)).output).to.include("DUPLICATE_MEMBER");
    });

    it("lets its command judge this build's nodes", async () => {
      const cluster = await startCluster({ processes: true });
      const args = [executable, "health", "--endpoints", cluster.endpoint("n1"), PATIENTLY];
      const released = () =>
        new Promise((resolve) => execFile(process.execPath, args, (error) => resolve(error?.code ?? 0)));
      await until("it passes", async () => (await released()) === 0);
      await cluster.kill("n3");
      expect(await released()).to.equal(1);
    });
  });
