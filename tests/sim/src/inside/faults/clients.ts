import { last, tell } from "./fault.js";
import type { Fault } from "./fault.js";

/**
 * The nodes serve the requests on some or all client connections, but the replies never arrive. The clients may then stay
 * cut off from the healthy cluster for long enough to lose their sessions, leases and deadlines.
 */
export const lostReplies: Fault = {
  name: "lost-replies",
  async strike(scene) {
    const { cluster, random } = scene;
    const share = random.pick([0.5, 1]);
    const sockets = [...cluster.world.network.sockets].filter(
      ({ destroyed, owner }) => !destroyed && owner === cluster.driver && random.chance(share),
    );
    tell(scene, `${100 * share} % of the clients' connections lose their replies`);
    for (const socket of sockets) socket.pause();
    await last(scene, random.magnitude(100, 2_000));
    const isCut = random.chance(0.4);
    tell(scene, `those connections are reset${isCut ? ", and the clients are cut off" : ""}`);
    for (const socket of sockets) if (!socket.destroyed) socket.reset();
    if (!isCut) return;
    const ends = cluster.names.map((name) => cluster.cut("driver", name));
    await last(scene, random.magnitude(500, 4_000));
    tell(scene, "the clients reach the nodes again");
    for (const end of ends) end();
  },
};
