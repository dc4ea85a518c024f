// Rates, quotas, late passwords and a blocked event loop strike a team's long-lived calls at random, beside the faults
// of the cluster. No call may end or do harm, except for the writers, which must not skip a batch that has failed.
import { pause } from "@raftkv/kit/sim";
import { Examiner, judgedAtOnce } from "../../ledger/examiner.js";
import type { Stage, Workload } from "../workload.js";
import { TEAM_EVENTS } from "./events.js";
import { PATIENT, ROOT, Team } from "./team.js";

const NAME = "lasting";
const RUNS = new WeakMap<Stage["load"], Team>();

export const lasting: Workload = {
  name: NAME,
  login: ROOT,
  ownShare: 0.03,
  async start(stage) {
    const { cluster, load, random } = stage;
    const examiner = new Examiner(NAME, stage);
    const team = new Team(cluster, await load.client(PATIENT));
    RUNS.set(load, team);
    await team.start();
    load.loop(random.fork(), 1_000, async () => void (await examiner.ask("write", () => team.tick())));
    load.loop(random, 2_000, async () => {
      const [name, begin] = random.pick(Object.entries(TEAM_EVENTS));
      cluster.world.tell("fault", `the team meets ${name}`);
      const end = await begin(team);
      if (random.chance(0.5)) await team.stir();
      await pause(random.between(500, 8_000));
      await end();
    });
  },
  async finish({ load }) {
    const fates = Object.entries((await RUNS.get(load)?.judge()) ?? {});
    const wrong = fates.filter(
      ([name, fate]) => !(["stream.writer", "client.appender"].includes(name) && /^[A-Z_]+$/.test(fate)),
    );
    if (wrong.length > 0) throw new Error(`long-lived calls have not lasted: ${JSON.stringify(wrong)}`);
  },
  judge: judgedAtOnce,
};
