import { until } from "@raftkv/kit";
import { untilNot } from "./live-nodes.js";
import type { Scene } from "./show.js";

const REMOVED = 77;

/** The cluster starts with one node, grows to five, and shrinks to three that do not include the first. */
export const FIRST = 1;
/** The nodes added in a full run. `SMALL_GROWTH` is for a quick run. */
export const GROWTH = ["n2", "n3", "n4", "n5"];
export const SMALL_GROWTH = ["n2", "n3"];

/** @param restMs how long the load runs between two steps. */
export async function growAndShrink(scene: Scene, growth: readonly string[], restMs: number): Promise<void> {
  const { random, step } = scene;
  step("one member");
  await scene.rest(restMs);
  for (const name of growth) {
    await grow(scene, name);
    await scene.rest(restMs);
  }
  // The founding member is always among those removed.
  const others = growth.length > 2 ? [random.pick(growth)] : [];
  const leaving = random.chance(0.5) ? ["n1", ...others] : [...others, "n1"];
  for (const name of leaving) {
    await shrink(scene, name);
    await scene.rest(restMs);
  }
  await moveLeadership(scene);
  await scene.rest(restMs);
}

async function grow(scene: Scene, name: string): Promise<void> {
  const { nodes, operator, random, step } = scene;
  await nodes.prepareToJoin(name);
  // A node may be started either before or after it is added.
  const startsFirst = random.chance(0.5);
  if (startsFirst) nodes.spawn(name);
  await operator.members.add(name, { peer: nodes.peerEndpoint(name) });
  if (!startsFirst) nodes.spawn(name);
  await until(
    `${name} votes`,
    async () => {
      const members = await operator.members.list();
      return members.find((member) => member.name === name)?.role === "voter" ? true : null;
    },
    { everyMs: 100 },
  );
  step(`${name} votes, ${startsFirst ? "started" : "added"} first`);
}

async function shrink({ nodes, operator, step }: Scene, name: string): Promise<void> {
  const { name: leader } = await nodes.leader();
  // A voter that was busy for an election timeout temporarily counts as dead, so retry.
  await untilNot("QUORUM_AT_RISK", () => operator.members.remove(name));
  const { code, stderr } = await nodes.ended(name);
  if (code !== REMOVED) throw new Error(`${name} was removed, and ended with ${code}: ${stderr}`);
  step(`${name} is gone${leader === name ? ", it led" : ""}`);
}

async function moveLeadership({ nodes, operator, random, step }: Scene): Promise<void> {
  const { name } = await nodes.leader();
  const to = random.pick(nodes.runningNames.filter((other) => other !== name));
  // On a busy machine a transfer can exceed the election timeout and be aborted, so retry.
  await untilNot("TRANSFER_FAILED", () => operator.members.transferLeadership({ to }));
  step(`${to} leads, ${name} did`);
}
