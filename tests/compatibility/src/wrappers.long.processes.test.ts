import { spawn } from "node:child_process";
import { once } from "node:events";
import { PATIENCE_MS, closeWithTest, skipFor, until } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { TODAY } from "./build.js";
import type { Build } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { RELEASES } from "./releases.js";

const RELEASE = RELEASES[6];
const FLEET = "shop/ --lock locks/shop";

describe(`the commands of ${RELEASE.version} and of this build`, function () {
  let nodes: LocalNodes;
  let released: Build;
  before(async function () {
    skipFor(this, whyNoReleasedBuild(RELEASE));
    released = await releasedBuild(RELEASE);
    nodes = await startCluster({ nodes: 1 });
  });

  function start({ executable }: Build, line: string, script?: string) {
    const args = [
      ...line.split(" "),
      `--timeout=${PATIENCE_MS}ms`,
      ...(script ? ["--", "sh", "-c", script] : []),
    ];
    const env = { ...process.env, RAFTKV_ENDPOINTS: nodes.endpoints.join() };
    const child = spawn(process.execPath, [executable, ...args], { env });
    const run = { child, output: "", ended: once(child, "close").then(([code]) => code as number) };
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (text) => (run.output += String(text)));
    closeWithTest({ close: async () => void (child.kill() && (await run.ended)) });
    return run;
  }

  it("share a fleet, whichever of them a bad release strikes (C26, C27)", async () => {
    const client = await nodes.connect();
    await client.put("shop/POOL", "20");
    const script = 'echo "pool $POOL"; [ "$POOL" -gt 0 ] && exec sleep 300';
    const builds = [released, TODAY];
    const copies = builds.map((build) => start(build, `config run ${FLEET} --min-uptime 1s`, script));
    const statuses = async (code: number): Promise<string> => {
      const runs = builds.map((build) => start(build, `config status ${FLEET} --wait --copies 2`));
      for (const run of runs) expect(await run.ended, run.output).to.equal(code);
      return runs[1]?.output ?? "";
    };
    await statuses(0);
    for (const [index, spared] of copies.entries()) {
      const bad = `-${index + 1}`;
      spared.child.kill("SIGSTOP");
      try {
        await client.put("shop/POOL", bad);
        await until("the other copy has the turn", () =>
          copies.some(({ output }) => output.includes(`pool ${bad}`)),
        );
      } finally {
        spared.child.kill("SIGCONT");
      }
      // A long pause costs the copy its registration.
      const ofCopies = { prefix: "locks/shop/raftkv-copies/" };
      await until("both copies are registered", async () => (await client.count(ofCopies)) === 2);
      const [undo = ""] = /kv undo .*/.exec(await statuses(1)) ?? [];
      expect(await start(released, undo).ended).to.equal(0);
      await statuses(0);
      expect(spared.output).not.to.include(`pool ${bad}`);
    }
    await client.put("shop/POOL", "30");
    await statuses(0);
    for (const { output } of copies) expect(output).to.include("pool 30");
  });

  it("share a nightly lock through a restart of the cluster", async () => {
    const night = (build: Build, name: string, time = "1h") =>
      start(build, `lock locks/${name} --no-wait --at-least ${time}`, "true").ended;
    expect([await night(released, "a"), await night(TODAY, "b")]).to.deep.equal([0, 0]);
    expect([await night(released, "c", "1s"), await night(TODAY, "d", "1s")]).to.deep.equal([0, 0]);
    await nodes.restart("n1");
    for (const build of [TODAY, released])
      expect([await night(build, "a"), await night(build, "b")]).to.deep.equal([5, 5]);
    await until("this build follows the release", async () => (await night(TODAY, "c")) === 0);
    await until("the release follows this build", async () => (await night(released, "d")) === 0);
  });
});
