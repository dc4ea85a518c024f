// A node is in exactly one condition, and this table says what follows from it (C30). The probes, the protocols,
// `raftkv health` and the console read it. service/node-condition.ts finds the condition.

/**
 * The calls that a node serves:
 * - "all": every call.
 * - "local": the calls that need no leader, such as serializable reads. It still tries the others.
 * - "later": none from its data yet. A call waits, or is refused so that its client tries again.
 * - "none": only its status. Every other call is refused with the reason.
 * - "elsewhere": like "none", and it closes gRPC's connections, since only that makes etcd's clients use another member.
 */
export type Calls = "all" | "local" | "later" | "none" | "elsewhere";

export interface Answers {
  readonly calls: Calls;
  /** The field `status` of `/health`. */
  readonly word: string;
  /** These five say whether the probe of that name passes. gRPC's health check follows `health`. */
  readonly health: boolean;
  readonly livez: boolean;
  readonly ready: boolean;
  readonly voting: boolean;
  readonly reached: boolean;
  /** Whether `raftkv health` passes, so that the next member may be stopped. */
  readonly command: boolean;
  readonly endsWhen: string;
}

const [Y, N] = [true, false];

/** A failed `/health` makes a supervisor restart the node, so it passes wherever a restart would undo progress. */
// prettier-ignore
export const CONDITIONS = {
  failed:    { calls: "none",      word: "failed",  health: N, livez: Y, ready: N, voting: N, reached: N, command: N, endsWhen: "it is restarted, or replaced if its data differs" },
  copy:      { calls: "elsewhere", word: "failed",  health: N, livez: N, ready: N, voting: N, reached: N, command: N, endsWhen: "it is the one that answers at the member's address" },
  refused:   { calls: "none",      word: "refused", health: N, livez: Y, ready: N, voting: N, reached: N, command: N, endsWhen: "the members accept it" },
  waiting:   { calls: "none",      word: "waiting", health: Y, livez: Y, ready: N, voting: N, reached: N, command: N, endsWhen: "it gets its place" },
  forming:   { calls: "none",      word: "ok",      health: Y, livez: Y, ready: N, voting: N, reached: N, command: N, endsWhen: "it has joined a cluster, or founded and opened one" },
  healing:   { calls: "none",      word: "healing", health: Y, livez: Y, ready: N, voting: N, reached: N, command: N, endsWhen: "it has installed a snapshot" },
  starting:  { calls: "later",     word: "ok",      health: Y, livez: Y, ready: N, voting: N, reached: N, command: N, endsWhen: "it has applied its log, or has found no leader" },
  contested: { calls: "local",     word: "waiting", health: Y, livez: Y, ready: N, voting: N, reached: N, command: N, endsWhen: "the members accept it, or its grace is over" },
  excluded:  { calls: "local",     word: "refused", health: N, livez: Y, ready: N, voting: N, reached: N, command: N, endsWhen: "the members accept it" },
  behind:    { calls: "local",     word: "ok",      health: Y, livez: Y, ready: N, voting: N, reached: N, command: N, endsWhen: "it has a leader, and has caught up" },
  joining:   { calls: "all",       word: "ok",      health: Y, livez: Y, ready: Y, voting: N, reached: N, command: N, endsWhen: "it keeps up, and gets its vote" },
  learner:   { calls: "all",       word: "ok",      health: Y, livez: Y, ready: Y, voting: N, reached: N, command: Y, endsWhen: "an operator promotes it" },
  stopping:  { calls: "all",       word: "ok",      health: Y, livez: Y, ready: Y, voting: Y, reached: N, command: N, endsWhen: "it has handed over, and exits" },
  unreached: { calls: "all",       word: "ok",      health: Y, livez: Y, ready: Y, voting: Y, reached: N, command: N, endsWhen: "it and every live voter have reached each other" },
  incomplete:{ calls: "all",       word: "ok",      health: Y, livez: Y, ready: Y, voting: Y, reached: N, command: N, endsWhen: "the file is back, or the member is replaced" },
  voter:     { calls: "all",       word: "ok",      health: Y, livez: Y, ready: Y, voting: Y, reached: Y, command: Y, endsWhen: "another condition begins" },
} as const satisfies Record<string, Answers>;

export type ConditionName = keyof typeof CONDITIONS;

export interface Condition {
  readonly name: ConditionName;
  /** Explains the condition to an operator, and names no stored key (A3). */
  readonly reason: string;
  /** The code of a failure or a refusal. */
  readonly code?: string;
}

export const servesData = (calls: Calls): boolean => calls === "all" || calls === "local";
