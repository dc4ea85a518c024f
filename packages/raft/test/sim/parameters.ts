import type { LeaseSettings } from "../../dist/core/index.js";
import { drawDisk } from "./disk-faults.js";
import type { DiskFault, DiskParameters } from "./disk-faults.js";
import { FAULT_NAMES } from "./faults.js";
import type { Fault } from "./faults.js";
import { Random } from "./random.js";

/** Overrides of a seed's parameters, set by the user or the shrinker. A null field keeps the seed's value. */
export interface Overrides {
  readonly servers: number | null;
  readonly clients: number | null;
  /** The number of core steps before the liveness phase. */
  readonly steps: number | null;
  /** The maximum number of operator commands. */
  readonly commands: number | null;
  /** The maximum number of nemesis actions. */
  readonly actions: number | null;
  readonly without: readonly (Fault | DiskFault)[];
  /** Whether the servers use a model of the log, or the real log on simulated disks. */
  readonly log: "model" | "real";
}

export const NO_OVERRIDES: Overrides = {
  servers: null,
  clients: null,
  steps: null,
  commands: null,
  actions: null,
  without: [],
  log: "model",
};

export const ON_REAL_LOG: Overrides = { ...NO_OVERRIDES, log: "real" };

/** The features, faults and timings of a run, all drawn from its seed. */
export interface Parameters {
  readonly seed: number;
  readonly servers: number;
  readonly clients: number;
  readonly keys: number;
  readonly steps: number;
  readonly actions: number;
  readonly commands: number;
  readonly tickMicros: number;
  readonly heartbeatTicks: number;
  readonly electionTimeoutTicks: number;
  readonly messageBytesMax: number;
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
  readonly uncommittedBytesMax: number;
  /** The upper bound on the size of a command's entry. */
  readonly entryBytesMax: number;
  readonly networkMicros: number;
  readonly diskMicros: number;
  readonly applyMicros: number;
  /** The maximum length of an event-loop turn. Events that arrive during it are stepped together. */
  readonly turnMicros: number;
  readonly clientWaitMicros: number;
  readonly clientTimeoutMicros: number;
  /** The mean time between a server's checkpoints. */
  readonly checkpointMicros: number;
  readonly readShare: number;
  /** The fraction of clients that use sessions, and can therefore retry writes. */
  readonly sessionShare: number;
  /** No client reads this value, but removing its draw would change every recorded trace. */
  readonly loyalty: number;
  /** The probability that a crashed process is restarted immediately. */
  readonly quickRestartShare: number;
  /** Whether all ticks missed during a pause are delivered afterwards, rather than just one. */
  readonly tickBursts: boolean;
  /** Whether servers are notified of dropped connections. */
  readonly dropNotices: boolean;
  /** The mean time between two nemesis actions. */
  readonly nemesisMicros: number;
  /** The mean duration of a fault. */
  readonly faultMicros: number;
  /** The initial lease settings, or null for no leases. The operator may change them if `leaseChanges` is set. */
  readonly lease: LeaseSettings | null;
  readonly leaseChanges: boolean;
  /** The number of founding voters that are witnesses. */
  readonly witnesses: number;
  readonly lowPriorityShare: number;
  readonly fastFailoverTicks: number;
  readonly promotionLagEntriesMax: number;
  /** The number of entries that the log keeps before a checkpoint, or null to never compact. */
  readonly compactionTailEntries: number | null;
  /** The index of the backup from which the group was restored, or 0 for a new group. */
  readonly restoredIndex: number;
  /** The mean time between two operator commands, or null for no operator. */
  readonly operatorMicros: number | null;
  /** Whether the operator changes the membership, in addition to transferring the leadership. */
  readonly memberChanges: boolean;
  /** A probability for faults of messages and writes, or a weight for nemesis actions. Zero disables the fault. */
  readonly faults: Readonly<Record<Fault, number>>;
  /** Null if the run uses the model of the log. */
  readonly disk: DiskParameters | null;
}

const PROBABILITIES: Partial<Record<Fault, readonly [number, number]>> = {
  loss: [0.001, 0.25],
  duplicate: [0.001, 0.2],
  reorder: [0.01, 1],
  delay: [0.001, 0.05],
  replay: [0.0005, 0.02],
  syncFailure: [0.001, 0.02],
  clientLoss: [0.001, 0.1],
  earlyRead: [0.3, 1],
  drift: [0.01, 0.1],
  latePowerLoss: [0.5, 4],
};

export function drawParameters(seed: number, overrides: Overrides): Parameters {
  const random = new Random(seed, "parameters");
  const servers = random.pick([1, 2, 3, 3, 3, 3, 4, 5, 5, 5, 6, 7]);
  const heartbeatTicks = random.pick([1, 1, 2, 3, 5]);
  const tickMicros = random.pick([5_000, 10_000, 20_000]);
  const electionTimeoutTicks = heartbeatTicks * random.between(3, 10);
  const clients = random.chance(0.1) ? 16 : random.between(1, 8);
  const tiny = random.chance(0.4);
  const messageBytesMax = tiny ? random.pick([1, 64, 200]) : 1024 * 1024;
  const electionMicros = tickMicros * electionTimeoutTicks;
  // Elections work only if the election timeout is much longer than messages and writes take (§3.9).
  const hopMicros = Math.min(tickMicros, electionMicros / 12);
  // A few runs have no faults, so that the paths of a healthy group are tested too.
  const calm = random.chance(0.04);
  const faults = drawFaults(random, calm, overrides.without);
  return {
    seed,
    servers: overrides.servers ?? servers,
    clients: overrides.clients ?? clients,
    // Many clients get more keys, because a history with too many clients per key takes too long to check.
    keys: clients > 8 ? 8 : random.between(1, 5),
    steps: overrides.steps ?? random.between(4_000, 14_000),
    actions: overrides.actions ?? Infinity,
    commands: overrides.commands ?? Infinity,
    tickMicros,
    heartbeatTicks,
    electionTimeoutTicks,
    messageBytesMax,
    inflightMessagesMax: random.pick([1, 2, 4, 256]),
    inflightBytesMax: tiny ? messageBytesMax * random.between(1, 4) : 8 * 1024 * 1024,
    uncommittedBytesMax: random.pick([1, 300, 2_000, 256 * 1024 * 1024]),
    entryBytesMax: random.pick([33, 200, 1_000]),
    networkMicros: random.magnitude(100, hopMicros),
    diskMicros: random.magnitude(50, hopMicros),
    applyMicros: random.magnitude(10, tickMicros),
    turnMicros: random.pick([0, 0, 100, 1_000, hopMicros]),
    clientWaitMicros: random.magnitude(tickMicros / 10, tickMicros * 20),
    clientTimeoutMicros: electionMicros * random.between(1, 4),
    checkpointMicros: electionMicros * random.magnitude(0.3, 30),
    readShare: random.pick([0.2, 0.5, 0.8]),
    sessionShare: random.pick([0, 0.5, 1]),
    loyalty: random.pick([0, 0.5, 0.9]),
    quickRestartShare: random.pick([0, 0.5, 1]),
    tickBursts: random.chance(0.3),
    dropNotices: random.chance(0.5),
    ...drawFeatures(random, overrides.servers ?? servers, electionMicros, faults.drift),
    nemesisMicros: electionMicros * random.magnitude(0.3, 10),
    faultMicros: electionMicros * random.magnitude(0.3, 10),
    faults,
    disk: overrides.log === "real" ? drawDisk(seed, overrides.without) : null,
  };
}

type Features = Pick<
  Parameters,
  | "lease"
  | "leaseChanges"
  | "witnesses"
  | "lowPriorityShare"
  | "fastFailoverTicks"
  | "promotionLagEntriesMax"
  | "compactionTailEntries"
  | "restoredIndex"
  | "operatorMicros"
  | "memberChanges"
>;

function drawFeatures(random: Random, servers: number, electionMicros: number, drift: number): Features {
  // Use the smallest margin that covers clock drift in both directions, and sometimes a larger one (R19).
  const margin = Math.max(1, Math.ceil((200 * drift) / (1 + drift))) + random.pick([0, 0, 10]);
  const lease = { electionTimeoutMicros: Math.ceil(electionMicros), marginPercent: margin };
  return {
    lease: random.chance(0.4) ? lease : null,
    leaseChanges: random.chance(0.2),
    witnesses: servers >= 3 && random.chance(0.4) ? random.between(1, Math.floor((servers - 1) / 2)) : 0,
    lowPriorityShare: random.pick([0, 0, 0, 0.3]),
    fastFailoverTicks: random.pick([0, 1, 3]),
    promotionLagEntriesMax: random.pick([0, 5, 1_000]),
    compactionTailEntries: random.pick([null, 0, 0, 3, 20]),
    restoredIndex: random.chance(0.1) ? random.between(1, 20) : 0,
    operatorMicros: random.chance(0.7) ? electionMicros * random.magnitude(0.5, 20) : null,
    memberChanges: random.chance(0.7),
  };
}

function drawFaults(random: Random, calm: boolean, without: readonly string[]): Record<Fault, number> {
  const faults = {} as Record<Fault, number>;
  for (const fault of FAULT_NAMES) {
    const [low, high] = PROBABILITIES[fault] ?? [0.2, 2];
    const isOn = random.chance(0.5);
    const strength = random.magnitude(low, high);
    faults[fault] = isOn && !calm && !without.includes(fault) ? strength : 0;
  }
  return faults;
}
