import { simulator } from "@raftkv/base";
import type { PeerMessage } from "@raftkv/protocol/peer";
import { logIndex } from "raft-ts";
import type { Message } from "raft-ts";
import type { EntryBodies } from "./writes/entry-bodies.js";
import { entriesWithin, needsSpace } from "./space-for-entries.js";
import type { SpaceForEntries } from "./space-for-entries.js";

/**
 * Converts a peer's message for the Raft core, and stages its entry bodies in `bodies`. Returns null if the message is
 * dropped, which Raft treats like a network loss.
 * @throws {FrameError | BadEntriesError} if the entries are malformed. The caller closes the connection (C6).
 */
export function incoming(
  received: PeerMessage,
  group: { readonly bodies: EntryBodies; readonly space: SpaceForEntries; readonly hasData: boolean },
): Message | null {
  const { bodies, hasData, space } = group;
  // Drop a snapshot of the wrong kind. A witness's snapshot has no data, and would wipe a data member's store (R24).
  if (received.kind === "installSnapshot") return received.withData === hasData ? received : null;
  if (received.kind !== "appendRequest") return received;
  simulator?.mark(
    "a full disk makes a follower drop entries",
    space.entryBytesMax <= 0 && needsSpace(received.entries),
  );
  if (space.entryBytesMax <= 0 && needsSpace(received.entries)) return null;
  const taken = entriesWithin(received.entries, space.entryBytesMax);
  space.spend(taken.length);
  const entries = bodies.receive(logIndex(received.prevLogIndex + 1), taken);
  return { ...received, entries };
}
