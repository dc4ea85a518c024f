import { openRecordOf } from "../../data-dir/identity.js";
import type { MemberRecord } from "../../data-dir/records/node-record.js";
import { formatHostPort } from "../../settings/host-port.js";
import type { StartOptions } from "../../settings/given-options.js";

/** Returns instructions, with exact commands, for recovering from a damaged data directory that cannot heal. */
export function remedyFor(options: StartOptions): string {
  const { advertisePeer, dataDir, name } = options;
  const members = membersOf(options);
  if (members.length === 1) {
    return "no other member has the data: restore a backup into a new directory with `raftkv snapshot restore FILE`";
  }
  const own = members.find((member) => member.name === name);
  const peer = own?.peer ?? formatHostPort(advertisePeer);
  const kind = (own?.witness ?? options.witness) ? " --witness" : "";
  return (
    `replace this member: run \`raftkv member remove ${name}\` and \`raftkv member add ${name} --peer ${peer}${kind}\`, ` +
    `move ${dataDir} away, and start the node with --join in place of --init`
  );
}

function membersOf(options: StartOptions): readonly Pick<MemberRecord, "name" | "peer" | "witness">[] {
  try {
    return openRecordOf(options.dataDir).members;
  } catch {
    // node.json itself may be damaged, so fall back on `--initial-cluster`. If that list omits this node, as it may on
    // a joining node, the list is incomplete and is not used.
    const given = (options.initialCluster ?? []).map((member) => ({
      ...member,
      peer: formatHostPort(member),
    }));
    return given.some(({ name }) => name === options.name) ? given : [];
  }
}
