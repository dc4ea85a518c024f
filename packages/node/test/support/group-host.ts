import { LOG_FORMAT } from "@raftkv/fsm";
import { SPACE } from "../../dist/base/space-level.js";
import { Timings } from "../../dist/base/timings.js";
import type { GroupHost } from "../../dist/group/group-host.js";
import type { KnownMembers } from "../../dist/group/members/view.js";
import { FIRST_GROUP } from "../../dist/group/open-group.js";
import { SILENT } from "./silent-logger.js";
import { CATCH_UP_LIMITS } from "../../dist/group/replica/catch-up-limits.js";

const ignore = (): null => null;

export const NO_PLACES: KnownMembers = {
  entries: () => [],
  member: ignore,
  answered: ignore,
  successorOf: ignore,
  runsWithAuto: () => false,
  runsAt: ignore,
  logFormatOf: ignore,
};

/** Returns the node around a group. Its disk has room, its messages go nowhere, and a failure fails the test. */
export function hostWith(
  parts: Pick<GroupHost, "options" | "record" | "log"> & Partial<GroupHost>,
): GroupHost {
  return {
    id: FIRST_GROUP,
    isEmbedded: false,
    catchUpLimits: CATCH_UP_LIMITS,
    raftLimits: {},
    logger: SILENT,
    timings: new Timings(),
    spaceLevel: () => SPACE.writes,
    watermarkOf: () => 0,
    isStranded: () => false,
    space: {
      admits: true,
      entryBytesMax: Infinity,
      takesSnapshot: true,
      hasSpare: true,
      surplusBytes: Infinity,
      spend: ignore,
    },
    logFormat: LOG_FORMAT,
    logFormatOf: ignore,
    quietMsOf: () => 0,
    compactable: (wanted) => wanted,
    hintOf: (name, term) => ({ name, address: "", term }),
    places: NO_PLACES,
    successor: ignore,
    send: ignore,
    onRequest: ignore,
    onConfiguration: ignore,
    onLeaderChanged: ignore,
    onApplied: ignore,
    onHealing: ignore,
    onDiffers: ignore,
    onFailed(error) {
      throw error;
    },
    ...parts,
  };
}
