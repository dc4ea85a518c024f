// Faults that are made of others. Independent faults rarely meet on one member, or in the moments around an election.
import { diskStall } from "./disks.js";
import { drawMs, last, tell, victim } from "./fault.js";
import type { Fault, Scene } from "./fault.js";
import { LANES, delay, lane, oneWay, partition, reset } from "./links.js";
import { transfer } from "./members.js";
import { crowd, crowded, kill, lag, powerLoss, slowDown, stall } from "./processes.js";

const BLOWS = [kill, powerLoss, stall, crowded, lag, diskStall, partition, oneWay, lane, delay, reset];
/** A fault waits this many election timeouts for an election. */
const ELECTION_TIMEOUTS = 4;

function strikeAt(scene: Scene, focus: string, fault: Fault): Promise<void> {
  return fault.strike({ ...scene, focus, random: scene.random.fork() });
}

/** Resolves with the next member to be elected, or with null if none is elected soon. */
function nextLeader(scene: Scene): Promise<string | null> {
  const late = last(scene, ELECTION_TIMEOUTS * scene.plan.electionTimeoutMs).then(() => null);
  return Promise.race([scene.operator.nextLeader(), late]);
}

export const pileUp: Fault = {
  name: "pile-up",
  async strike(scene) {
    const { random } = scene;
    const name = victim(scene);
    const strikeSoon = async (fault: Fault): Promise<void> => {
      await last(scene, drawMs(scene) / 4);
      if (!scene.over.aborted) await strikeAt(scene, name, fault);
    };
    await Promise.all(random.shuffled(BLOWS).slice(0, random.between(2, 4)).map(strikeSoon));
  },
};

/** Restarts a follower again and again while entries are slow to apply. Each restart forgets applied entries (S3). */
export const crashLoop: Fault = {
  name: "crash-loop",
  async strike(scene) {
    const { cluster, operator, random } = scene;
    const name = random.pick(cluster.names.filter((other) => other !== operator.leader));
    const endLag = slowDown(scene, cluster.names);
    for (let left = random.between(2, 6); left > 0; left -= 1) {
      await last(scene, random.magnitude(100, 800));
      if (scene.over.aborted || !cluster.machines.has(name)) break;
      tell(scene, `${name} is killed and starts at once`);
      cluster.kill(name);
      operator.revive(name);
    }
    await last(scene, 500);
    endLag();
  },
};

/** Causes an election, and strikes the winner before it has settled in. */
export const election: Fault = {
  name: "election",
  async strike(scene) {
    const { operator, random } = scene;
    const strikeWinner = async (): Promise<void> => {
      const winner = await nextLeader(scene);
      if (random.chance(0.5)) await last(scene, random.magnitude(1, 30));
      if (winner !== null && !scene.over.aborted) await strikeAt(scene, winner, random.pick(BLOWS));
    };
    const cause = random.pick([kill, partition, transfer]);
    await Promise.all([strikeWinner(), strikeAt(scene, operator.leader ?? victim(scene), cause)]);
  },
};

/** Cuts off the leader until it is deposed, and then gives it back one lane after another. */
export const comeback: Fault = {
  name: "comeback",
  async strike(scene) {
    const { cluster, operator, plan, random } = scene;
    const name = victim({ ...scene, focus: operator.leader });
    const machine = cluster.machine(name);
    const others = cluster.names.filter((other) => other !== name);
    // A leader that can still send is able to hand over, but does not learn that it has done so.
    const handsOver = random.chance(0.2);
    tell(scene, `${name} is cut off${handsOver ? " from incoming packets" : ""}`);
    // Heartbeats are small, so they usually get through before the entries do.
    const lanes = random.chance(0.8) ? LANES : random.shuffled(LANES);
    const cuts = lanes.map((kind) => ({
      kind,
      mends: others.flatMap((other) => [
        cluster.cut(other, name, kind),
        ...(handsOver ? [] : [cluster.cut(name, other, kind)]),
      ]),
    }));
    const resetLane = (kind: string): void => {
      for (const socket of cluster.world.network.sockets)
        if (
          !socket.destroyed &&
          socket.lane === kind &&
          [socket.owner.machine, socket.remote].includes(machine)
        )
          socket.reset();
    };
    // The followers campaign at once when they lose this connection, while the old leader still believes that it leads.
    const isReset = !handsOver && random.chance(0.15);
    if (isReset) resetLane("control");
    const besides = handsOver ? transfer.strike(scene) : undefined;
    const isStalled = random.chance(0.15);
    if (isStalled) machine.process?.stall(plan.electionTimeoutMs * random.magnitude(1, 2));
    const endCrowding = random.chance(0.8) ? crowd(scene, machine) : null;

    await nextLeader(scene);
    const losesPackets = random.chance(0.8);
    // In these cases two members believe that they lead, and their clients get time to notice it.
    if (handsOver || isReset || isStalled) await last(scene, random.magnitude(100, 500));
    for (const { kind, mends } of cuts) {
      tell(scene, `the ${kind} lane of ${name} is back${losesPackets ? ", with new connections" : ""}`);
      if (losesPackets) resetLane(kind);
      for (const mend of mends) mend();
      await last(scene, kind === "control" ? random.magnitude(200, 1_000) : random.magnitude(10, 300));
    }
    // The new connections take a while to come up.
    await last(scene, random.magnitude(200, 1_000));
    endCrowding?.();
    await besides;
  },
};
