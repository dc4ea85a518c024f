import { openRecordOf } from "../../data-dir/identity.js";
import type { MemberRecord } from "../../data-dir/identity.js";
import { formatHostPort } from "../../settings/host-port.js";
import type { GivenNodeOptions } from "../../settings/given-options.js";

/** What an operator does about a data directory that is damaged and cannot heal, with the exact commands. */
export function remedyFor(options: GivenNodeOptions): string {
  const { advertisePeer, dataDir, name } = options;
  const members = membersOf(options);
  if (members.length === 1) {
    return "no other member has the data: put a backup into a new directory with `raftkv snapshot restore FILE`";
  }
  const own = members.find((member) => member.name === name);
  const peer = own?.peer ?? formatHostPort(advertisePeer);
  const kind = (own?.witness ?? options.witness) ? " --witness" : "";
  return (
    `replace this member: run \`raftkv member remove ${name}\` and \`raftkv member add ${name} --peer ${peer}${kind}\`, ` +
    `move ${dataDir} away, and start the node with --join in place of --init`
  );
}

function membersOf(options: GivenNodeOptions): readonly Pick<MemberRecord, "name" | "peer" | "witness">[] {
  try {
    return openRecordOf(options.dataDir).members;
  } catch {
    // node.json may be what is damaged. A node that joined may have been given only one other member.
    const given = (options.initialCluster ?? []).map((member) => ({
      ...member,
      peer: formatHostPort(member),
    }));
    return given.some(({ name }) => name === options.name) ? given : [];
  }
}
