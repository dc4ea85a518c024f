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

export const leases: Fault = {
  name: "leases",
  strike(scene) {
    const { leaderLeases } = scene.client;
    const marginPercent = scene.random.pick([0, 5, 20, 50]);
    return marginPercent === 0
      ? attempt(scene, "leader leases are switched off", () => leaderLeases.off())
      : attempt(scene, `leader leases get a margin of ${marginPercent} %`, () =>
          leaderLeases.on({ marginPercent }),
        );
  },
};

export const member: Fault = {
  name: "member",
  strike(scene) {
    const { operator, random } = scene;
    const leaving = victim(scene);
    return operator.change(() => operator.replace(leaving, random.chance(0.5)));
  },
};
