import { parseNodeOptions } from "@raftkv/node";
import { groupId, logIndex } from "raft-ts";
import { ROOM } from "../../dist/base/room.js";
import { Group } from "../../dist/group/group.js";
import type { GroupHost } from "../../dist/group/group-host.js";
import type { RecoveredGroup } from "../../dist/group/group-parts.js";

const NEVER_STARTED = {
  name: "n1",
  dataDir: "unused",
  listenClient: "127.0.0.1:7401",
  listenPeer: "127.0.0.1:7501",
};

/** Makes a group without log, store or peers over a stand-in for the core. Any failure of the group fails the test. */
export function groupOver(raft: object): Group {
  const host = {
    id: groupId(1),
    options: parseNodeOptions(NEVER_STARTED, {}),
    record: { serverId: "1111111111111111" },
    room: () => ROOM.writes,
    isStranded: () => false,
    space: { admits: true, entryBytesMax: Infinity, takesSnapshot: true, hasSpare: true },
    places: {
      entries: () => [],
      member: () => null,
      answered: () => null,
      runsAt: () => null,
      logFormatOf: () => null,
    },
    onConfiguration: () => undefined,
    onRequest: () => undefined,
    onFailed: (error: unknown) => {
      throw error;
    },
  } as unknown as GroupHost;
  return new Group(host, {
    raft: raft as RecoveredGroup["raft"],
    pace: { tickMs: 10, napTicks: 5, heartbeatMs: 100, electionTimeoutMs: 1_000 },
    replica: null,
    appliedIndex: logIndex(0),
  });
}
