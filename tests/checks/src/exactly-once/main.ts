import { log, option, runProgram } from "@raftkv/kit";
import type { Values } from "@raftkv/kit";
import { CONTROLS } from "./controls.js";
import type { Control } from "./controls.js";
import { countExactly } from "./counter.js";
import { SHORT_LOGS, keepSession } from "./kept-session.js";
import { behindLossyLinks } from "./lossy-links.js";

const CONTROL_NAMES = Object.keys(CONTROLS) as Control[];
const CLIENTS = 32;
const LOSS_RATE = 0.5;
const SHOWN_MAX = 10;

const OPTIONS = {
  increments: option.integer("increments of the counter", 1_000, 0),
  kills: option.integer("times the leader is killed", 6, 0),
  seed: option.seed(),
  control: option.oneOf("break the nodes on purpose, so that the check must fail", CONTROL_NAMES),
};
type Settings = Values<typeof OPTIONS>;

function judge(what: string, wrong: readonly string[]): boolean {
  for (const line of wrong.slice(0, SHOWN_MAX)) log(`  WRONG: ${line}`);
  log(`${what}: ${wrong.length === 0 ? "kept" : `BROKEN (${wrong.length})`}`);
  return wrong.length === 0;
}

async function check({ control, increments, kills, seed }: Settings): Promise<boolean> {
  const counter = await behindLossyLinks({ nodes: 3, env: {}, control }, (scene) =>
    countExactly(scene, { increments, kills, seed, clients: CLIENTS, lossRate: LOSS_RATE, log }),
  );
  log(
    `${increments} increments, ${counter.answersLost} answers lost, ${kills} leaders killed: ${counter.counted}`,
  );
  const counted = judge("the counter", counter.wrong);
  const session = await behindLossyLinks({ nodes: 3, env: SHORT_LOGS, control }, (scene) =>
    keepSession(scene, { log }),
  );
  return judge("the session", session.wrong) && counted;
}

process.exitCode = await runProgram({
  name: "check exactly-once",
  about: `Increments a counter from ${CLIENTS} clients while half of the replies are lost and leaders are killed. Then retries a
write after a snapshot and after a restart (F3). Fails if a request is applied twice or never, or if a retry
gets a different reply.`,
  options: OPTIONS,
  run: check,
});
