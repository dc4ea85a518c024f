import { spawn } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { log, option, runProgram, until } from "@raftkv/kit";
import { AS_DEPLOYED, startCluster } from "@raftkv/kit/cluster";

const PREFIX = "services/";
const INSTANCE = fileURLToPath(new URL("instance.js", import.meta.url));
/** This is the default time to live. The leader looks for expired leases a few times a second. */
const TTL_MS = 10_000;
const EXPIRY_SLACK_MS = 500;

async function check(settings: { readonly instances: number; readonly seconds: number }): Promise<boolean> {
  const nodes = await startCluster({ ...AS_DEPLOYED, nodes: 3 });
  const [killed, frozen] = [`${PREFIX}killed`, `${PREFIX}frozen`];
  const start = (key: string) =>
    spawn(process.execPath, [INSTANCE, nodes.endpoints.join(), key], { stdio: "ignore" });
  const [victim, sleeper] = [start(killed), start(frozen)];
  try {
    // Every instance has a connection of its own, as on its own machine.
    for (let at = 2; at < settings.instances; at += 1)
      await (await nodes.connect()).register(PREFIX + at, "address");
    const missed: string[] = [];
    const mirror = await (
      await nodes.connect()
    ).mirror(
      { prefix: PREFIX },
      {
        onChange: (changes) =>
          missed.push(...changes.filter(({ value }) => value === undefined).map(({ key }) => key)),
      },
    );
    await until("all are registered", () => mirror.size === settings.instances);

    log(`${mirror.size} instances are registered; killing all nodes for ${settings.seconds} s`);
    await nodes.killAll();
    await sleep(settings.seconds * 1000);
    await nodes.start();
    // Each new leader renews all leases, so only a quiet time after it shows who has failed to return.
    await sleep(1.5 * TTL_MS);
    for (const name of nodes.names) {
      log(`restarting ${name}`);
      await nodes.restart(name);
    }
    await sleep(1.5 * TTL_MS);
    await mirror.reach((await (await nodes.connect()).put("last", "")).revision);
    log(`the mirror has ${mirror.size} instances, and has missed ${missed.length}`);
    const isUnbroken = missed.length === 0 && mirror.size === settings.instances;

    victim.kill("SIGKILL");
    sleeper.kill("SIGSTOP");
    const killedAt = performance.now();
    await until("the killed instance is gone", () => !mirror.has(killed));
    const goneMs = Math.round(performance.now() - killedAt);
    await until("the frozen instance is gone", () => !mirror.has(frozen));
    sleeper.kill("SIGCONT");
    const thawedAt = performance.now();
    await until("the thawed instance is back", () => mirror.has(frozen));
    log(
      `a killed one is gone after ${goneMs} ms, and a thawed one is back after ${Math.round(performance.now() - thawedAt)} ms`,
    );
    return isUnbroken && missed.length === 2 && goneMs <= TTL_MS + EXPIRY_SLACK_MS;
  } finally {
    for (const child of [victim, sleeper]) child.kill("SIGKILL");
    await nodes.close();
  }
}

process.exitCode = await runProgram({
  name: "check discovery",
  about: `Registers many instances, kills all nodes for a while, and then restarts them one by one (C24). Fails if a
mirror ever misses a live instance, keeps a killed one beyond its time to live, or does not get a thawed one back.`,
  options: {
    instances: option.integer("registered instances", 200, 2, 2_000),
    seconds: option.integer("seconds without any node", 60, 0, 3_600),
  },
  run: check,
});
