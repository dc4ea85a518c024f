// Turns a snapshot's checkpoint, its "head", into the first one of a restored cluster (R23). A checkpoint's `floor` is
// the oldest readable revision, and its `state` is everything other than keys, such as leases and sessions.
import { createHash } from "node:crypto";
import { MachineState, ROOT, withExpiryHeld } from "@raftkv/fsm";
import type { Checkpoint } from "@raftkv/store";
import type { RestoredFrom } from "../../data-dir/records/node-record.js";
import { ConfigurationError } from "../../settings/settings.js";
import { FIRST_GROUP } from "../open-group.js";

/** The highest revision after `bumpRevision`. It leaves half of the safe integers for the new cluster's writes. */
const REVISION_MAX = 2 ** 52;

/**
 * Returns the new cluster's initial checkpoint. Leases and their keys are kept, and the first log entry resets each
 * lease to its full TTL (F5). Sessions are dropped, because their clients may have seen writes that the snapshot lacks.
 */
export async function changedHead(
  head: Checkpoint,
  options: {
    readonly bumpRevision?: number | undefined;
    readonly markCompacted: boolean;
    readonly holdExpiry?: boolean;
  },
): Promise<Checkpoint> {
  const { bumpRevision = 0, holdExpiry, markCompacted } = options;
  const revision = head.revision + bumpRevision;
  if (revision > REVISION_MAX)
    throw new ConfigurationError(
      "--bump-revision",
      String(bumpRevision),
      `at most ${REVISION_MAX - head.revision}`,
    );
  const state = new Map(holdExpiry === true ? await withExpiryHeld(head.state, FIRST_GROUP) : head.state);
  state.delete("sessions");
  state.delete("session-owners");
  state.delete("session-holders");
  return { ...head, revision, state, floor: markCompacted ? revision : head.floor };
}

/**
 * Returns a substitute for a snapshot's digest, for a state that was replayed from a backup. A real digest would not
 * do, because two replays have the same state but not the same bytes.
 */
export function replayedDigest(clusterId: string, { index, term }: Checkpoint): Buffer {
  return Buffer.from(`${clusterId} ${index} ${term} `);
}

/**
 * Returns what a founder records of its restore. `source` is the fingerprint by which founders check that they were
 * restored alike. It covers the options, because different options produce different replicas.
 */
export function originOf(
  digest: Buffer,
  { floor, index, revision, state, term }: Checkpoint,
  { isHeld, jumps }: { readonly isHeld: boolean; readonly jumps: boolean },
): RestoredFrom {
  const optionsText = `${revision} ${floor}${isHeld ? " held" : ""}${jumps ? " jumps" : ""}`;
  const source = createHash("sha256").update(digest).update(optionsText).digest("hex").slice(0, 32);
  return { index, term, source, ...(jumps ? { jumpsFrom: revision } : {}), ...closingOf(state) };
}

/** Says at which revision of the users --initial-auth has closed an open state (A12). */
function closingOf(state: Checkpoint["state"]): Pick<RestoredFrom, "closesAt"> {
  const { users } = new MachineState(FIRST_GROUP, (name) =>
    name === "users" ? (state.get(name) ?? null) : null,
  );
  const root = users.named(ROOT);
  const missingSteps = root === null ? 2 : Number(!root.roles.includes(ROOT));
  return users.enabled ? {} : { closesAt: users.revision + missingSteps };
}
