import { logIndex, serverId, term } from "raft-ts";
import type { Configuration, GroupId, LogIndex, LogWriter, RaftRestart, ServerId } from "raft-ts";
import { DataDirectoryError } from "../../base/errors.js";
import type { MemberRecord, NodeRecord } from "../../data-dir/identity.js";
import { configurationOf } from "../writes/entry-bodies.js";

/**
 * What a group's core goes on with after a restart: what the log holds, which must fit the store's checkpoint (S3, S4). It is apart
 * from the opening of store and group since it needs neither: a witness, which has no store, recovers in the same way (R24).
 *
 * A new group begins with its configuration as the base under an empty log, behind the snapshot that it was restored from, if it was:
 * later members get that as they get any (R23).
 * @throws {DataDirectoryError} DAMAGED: the log does not hold what it must hold.
 */
export async function recover(
  id: GroupId,
  log: LogWriter,
  record: NodeRecord,
  appliedIndex: LogIndex,
): Promise<RaftRestart> {
  const recovered = log.recovered(id);
  const shapes = log.shapes(id);
  const begin = record.restored ?? { index: 0, term: 0 };
  const lastIndex = shapes === null ? begin.index : shapes.to - 1;
  if (appliedIndex > lastIndex) {
    throw new DataDirectoryError(
      "DAMAGED",
      `the log of group ${id} ends at index ${lastIndex}, before the store's checkpoint at ${appliedIndex} (S3)`,
    );
  }
  if (recovered === null || shapes === null) {
    if (appliedIndex < begin.index) {
      throw new DataDirectoryError(
        "DAMAGED",
        `the store of group ${id} is at index ${appliedIndex}, before the snapshot of index ${begin.index} that it was restored from`,
      );
    }
    const [index, next] = [logIndex(begin.index), logIndex(begin.index + 1)];
    const hardState = { currentTerm: term(begin.term), votedFor: null };
    const base = { index, term: term(begin.term), configuration: initialConfiguration(record) };
    log.append({ group: id, hardState, base, entries: [] });
    await durable(log);
    const empty = { from: next, to: next, runs: [], sizes: [], configurations: [] };
    return { hardState, base, entries: empty, appliedIndex };
  }
  if (recovered.base.index > appliedIndex) {
    throw new DataDirectoryError(
      "DAMAGED",
      `the log of group ${id} begins behind index ${recovered.base.index}, after the store's checkpoint at ${appliedIndex} (S4)`,
    );
  }
  const configurations = shapes.configurations.map((frame) => ({
    index: frame.index,
    configuration: configurationOf(frame),
  }));
  demandOwnLog(id, record, configurations.at(-1) ?? recovered.base);
  return {
    hardState: recovered.hardState,
    base: recovered.base,
    entries: { ...shapes, configurations },
    appliedIndex,
  };
}

/**
 * Under another id than it has in its own log this server would wait for a leader for ever, or be refused by the others as one that was wiped.
 */
function demandOwnLog(
  group: GroupId,
  { membersIndex, name, serverId: own }: NodeRecord,
  { configuration, index }: { readonly configuration: Configuration; readonly index: number },
): void {
  // Who joins gets the log from its beginning, when it was no member, and another server may have had its name.
  if (index < membersIndex) return;
  const { directory = null, voters } = configuration;
  // Those that formed the cluster are all voters, and have no names there yet; who joins begins with nobody.
  const known = directory?.members.find((member) => member.name === name)?.id ?? null;
  const isOther = directory === null ? voters.length > 0 && !voters.includes(serverId(own)) : known !== null;
  if (!isOther || known === own) return;
  const there = known === null ? "lacks that one" : `knows it as ${known}`;
  throw new DataDirectoryError(
    "DAMAGED",
    `node.json says that ${name} is server ${own}, and the log of group ${group} ${there}`,
  );
}

/** Everything that has been appended, whatever its index, is behind what is appended now. */
export function durable(log: LogWriter): Promise<void> {
  return new Promise((resolve, reject) => {
    log.durability.wait(log.stats().nextSeq - 1, (error) => (error === null ? resolve() : reject(error)));
  });
}

/** Of a group whose log is empty: who joins knows nothing of it, until its log says so (R21). */
function initialConfiguration(record: NodeRecord): Configuration {
  const nobody = { voters: [], outgoing: [], learners: [], witnesses: [], autoLeave: false };
  if (record.start === "join") return nobody;
  const ids = (members: readonly MemberRecord[]): ServerId[] =>
    members.flatMap((member) => (member.serverId === null ? [] : [serverId(member.serverId)])).sort();
  return {
    voters: ids(record.members),
    outgoing: [],
    learners: [],
    witnesses: ids(record.members.filter((member) => member.witness)),
    autoLeave: false,
  };
}
