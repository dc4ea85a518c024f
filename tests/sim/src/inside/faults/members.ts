import { RaftKvError } from "@raftkv/client";
import { tell, victim } from "./fault.js";
import type { Fault, Scene } from "./fault.js";

/** An operator's command may fail while other faults are in effect. */
async function attempt(scene: Scene, what: string, command: () => Promise<unknown>): Promise<void> {
  tell(scene, what);
  try {
    await command();
  } catch (error) {
    if (!(error instanceof RaftKvError)) throw error;
    tell(scene, `${error.code}: ${what}`);
  }
}

export const transfer: Fault = {
  name: "transfer",
  strike(scene) {
    const to = scene.random.pick(scene.cluster.names);
    return attempt(scene, `the leadership is to go to ${to}`, () =>
      scene.client.members.transferLeadership({ to }),
    );
  },
};

/** The changes of leader leases that may still take effect, and so overwrite another one. */
const UNANSWERED = new WeakMap<Scene["client"], Set<{ isAlone: boolean }>>();

export const leases: Fault = {
  name: "leases",
  strike(scene) {
    const { leaderLeases } = scene.client;
    const marginPercent = scene.random.pick([0, 5, 20, 50]);
    const what = marginPercent === 0 ? "are switched off" : `get a margin of ${marginPercent} %`;
    const rivals = UNANSWERED.get(scene.client) ?? new Set();
    const own = { isAlone: rivals.size === 0 };
    for (const rival of rivals) rival.isAlone = false;
    UNANSWERED.set(scene.client, rivals.add(own));
    return attempt(scene, `leader leases ${what}`, async () => {
      await (marginPercent === 0 ? leaderLeases.off() : leaderLeases.on({ marginPercent }));
      const shown = (await leaderLeases.show()).settings?.marginPercent ?? 0;
      if (own.isAlone && shown !== marginPercent)
        throw new Error(`leader leases ${what}, but show ${shown} %`);
      rivals.delete(own);
    });
  },
};

export const member: Fault = {
  name: "member",
  strike(scene) {
    const { cluster, operator, plan, random } = scene;
    const witness = cluster.names.find((name) => cluster.settings.get(name)?.witness === true);
    const leaving = plan.isBrief && witness !== undefined ? witness : victim(scene);
    return operator.change(() => operator.replace(leaving, random.chance(0.5)));
  },
};
