// Runs each script of jobs/scripts.ts alone, under the last release and under this build. It compares which programs survive, which
// signals they get, and which of them the lock waits for.
import { spawnSync } from "node:child_process";
import { PATIENCE_MS, byTier, skipFor } from "@raftkv/kit";
import { startCluster } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { TODAY } from "./build.js";
import type { Build } from "./build.js";
import { releasedBuild, whyNoReleasedBuild } from "./from-history.js";
import { ENDINGS, SCRIPTS } from "./jobs/scripts.js";
import type { Ending, Script } from "./jobs/scripts.js";
import { Trial } from "./jobs/trial.js";
import type { Outcome, Place } from "./jobs/trial.js";
import { LAST_RELEASE } from "./releases.js";

const SCRIPTS_AT_ONCE = 4;
const TOOLS = "script -qec 'timeout 30 setsid flock /dev/null true' /dev/null";

const works = (line: string): boolean =>
  spawnSync("sh", ["-c", line], { stdio: "ignore", timeout: PATIENCE_MS }).status === 0;

describe(`a script runs under this build as under ${LAST_RELEASE.version}, and its daemons as alone (C24)`, function () {
  let place: Place;
  let released: Build;
  before(async function () {
    skipFor(this, whyNoReleasedBuild(LAST_RELEASE) ?? (works(TOOLS) ? null : "util-linux is needed"));
    released = await releasedBuild(LAST_RELEASE);
    const nodes = await startCluster({ nodes: 1 });
    place = { client: await nodes.connect(), dir: nodes.dir, endpoint: nodes.endpoint("n1") };
    await place.client.put("shop/POOL", "20");
  });

  async function compare(title: string, script: Script, ending: Ending): Promise<void> {
    if (script.needs !== undefined && !works(script.needs))
      return console.log(`      skipped: ${title}, because \`${script.needs}\` fails`);
    const under = (build: Build | null) => new Trial(place, script, ending, build).outcome();
    const [alone, before, today] = await Promise.all([under(null), under(released), under(TODAY)]);
    const all = `${title}: ${JSON.stringify({ alone, before, today })}`;
    // The changelog names one difference: a job is killed before its lost lock expires, and is not waited for.
    const killed = JSON.parse(JSON.stringify(before).replaceAll('"holds"', '"ends"')) as Outcome;
    expect(today, all).to.deep.equal(ending === "a lost lock" ? killed : before);
    if (ending === "a normal end") expect(today.code, all).to.equal(alone.code);
    for (const [name, fate] of Object.entries(today.programs)) {
      if (name === "daemon") expect(fate, all).to.deep.equal(alone.programs[name]);
      else expect(fate.end, all).not.to.equal("survives");
      expect(fate.signals, all).to.equal(alone.programs[name]?.signals || fate.signals);
    }
  }

  for (const ending of ENDINGS)
    it(`through ${ending}`, async () => {
      const waiting = Object.entries(SCRIPTS).filter(([, { endings, isBrief }]) =>
        byTier(isBrief === true ? endings.slice(0, 1) : [], endings).includes(ending),
      );
      const failures: string[] = [];
      const lane = async (): Promise<void> => {
        for (let next = waiting.pop(); next !== undefined; next = waiting.pop())
          await compare(...next, ending).catch((error: unknown) => failures.push((error as Error).message));
      };
      await Promise.all(Array.from({ length: SCRIPTS_AT_ONCE }, lane));
      expect(failures.length, failures.join("\n\n")).to.equal(0);
    });
});
