import { logIndex, serverId, term } from "raft-ts";
import type {
  Configuration,
  GroupId,
  LogIndex,
  LogWriter,
  MemberDirectory,
  RaftRestart,
  ServerId,
} from "raft-ts";
import { DataDirectoryError } from "../../base/errors.js";
import { standbysOf } from "../../data-dir/identity.js";
import type { MemberRecord, NodeRecord } from "../../data-dir/records/node-record.js";
import { configurationOf } from "../writes/entry-bodies.js";
import { leaseBaseEntry } from "./lease-base.js";

/**
 * Builds the Raft core's restart state from the log, and checks the log against the store's checkpoint (S3, S4).
 *
 * A new group gets an empty log whose base holds the initial configuration. In a restored cluster the base is at the
 * snapshot's index, so members that join later receive the restored data as an ordinary snapshot (R23).
 * @throws {DataDirectoryError} DAMAGED if the log does not match the store or node.json.
 */
export async function recover(
  id: GroupId,
  log: LogWriter,
  record: NodeRecord,
  appliedIndex: LogIndex,
  storeFormat = 0,
): Promise<RaftRestart> {
  // `recovered` has the log's hard state and base, and `shapes` the terms and sizes of its entries.
  const recovered = log.recovered(id);
  const shapes = log.shapes(id);
  const origin = record.restored ?? { index: 0, term: 0 };
  const lastIndex = shapes === null ? origin.index : shapes.to - 1;
  if (appliedIndex > lastIndex) {
    throw new DataDirectoryError(
      "DAMAGED",
      `the log of group ${id} ends at index ${lastIndex}, before the store's checkpoint at ${appliedIndex} (S3)`,
    );
  }
  // The group has no log yet, so create it.
  if (recovered === null || shapes === null) {
    if (appliedIndex < origin.index) {
      throw new DataDirectoryError(
        "DAMAGED",
        `the store of group ${id} is at index ${appliedIndex}, before the snapshot of index ${origin.index} that it was restored from`,
      );
    }
    const hardState = { currentTerm: term(origin.term), votedFor: null };
    const configuration = initialConfiguration(record);
    const base = { index: logIndex(origin.index), term: term(origin.term), configuration };
    const firstIndex = logIndex(origin.index + 1);
    const place = { group: id, term: base.term, index: firstIndex };
    // A recovered cluster keeps its log format, because it cannot raise it again until its members are back (F10).
    const formatMin = record.restored?.recovers === undefined ? 0 : storeFormat;
    const initialEntries = needsLeaseBase(record)
      ? [leaseBaseEntry(record.clusterId ?? "", place, formatMin)]
      : [];
    log.append({ group: id, hardState, base, entries: initialEntries });
    await durable(log);
    const span = { from: firstIndex, to: logIndex(firstIndex + initialEntries.length) };
    const runs = initialEntries.map(() => ({ ...span, term: base.term }));
    const sizes = initialEntries.map(({ bytes }) => bytes.length);
    return { hardState, base, entries: { ...span, runs, sizes, configurations: [] }, appliedIndex };
  }
  if (recovered.base.index > appliedIndex) {
    throw new DataDirectoryError(
      "DAMAGED",
      `the log of group ${id} begins after index ${recovered.base.index}, after the store's checkpoint at ${appliedIndex} (S4)`,
    );
  }
  const configurations = shapes.configurations.map((frame) => ({
    index: frame.index,
    configuration: configurationOf(frame),
  }));
  requireOwnLog(id, record, configurations.at(-1) ?? recovered.base);
  return {
    hardState: recovered.hardState,
    base: recovered.base,
    entries: { ...shapes, configurations },
    appliedIndex,
  };
}

/**
 * Whether a new log begins with the entry that moves a restored cluster's lease ids (F12). That entry has the
 * snapshot's term, in which no member of this cluster leads. It is the same on every founder, so the first leader
 * commits it before it grants a lease.
 */
function needsLeaseBase(record: NodeRecord): boolean {
  return record.restored !== null && record.start === "init";
}

/** Checks that node.json and the log agree on this server's id. Under a wrong id the server could never rejoin. */
function requireOwnLog(
  group: GroupId,
  { membersIndex, name, serverId: ownId }: NodeRecord,
  { configuration, index }: { readonly configuration: Configuration; readonly index: number },
): void {
  // Skip a configuration that is older than node.json's member list. A joining node replays configurations from before
  // it joined, in which another server may have had its name.
  if (index < membersIndex) return;
  const { directory = null, voters } = configuration;
  // If the configuration has a `directory`, look up this server's id by name. The founding configuration has none, so
  // look for the id among the voters. A joining node starts with no voters at all, which is accepted.
  const idInLog = directory?.members.find((member) => member.name === name)?.id ?? null;
  if (directory === null) {
    if (voters.length === 0 || voters.includes(serverId(ownId))) return;
  } else if (idInLog === null || idInLog === ownId) return;
  const whatLogSays = idInLog === null ? "does not list that server" : `knows it as ${idInLog}`;
  throw new DataDirectoryError(
    "DAMAGED",
    `node.json says that ${name} is server ${ownId}, and the log of group ${group} ${whatLogSays}`,
  );
}

/** Resolves when everything appended to the log so far is durable, and the log is still in its place (W16). */
export async function durable(log: LogWriter): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    log.durability.wait(log.stats().nextSeq - 1, (error) => (error === null ? resolve() : reject(error)));
  });
  const moved = await log.verifyPlace();
  if (moved !== null) throw moved;
}

/** Returns the configuration for an empty log. A joining node has no members until it gets the leader's log (R21). */
function initialConfiguration(record: NodeRecord): Configuration {
  const noMembers = { voters: [], outgoing: [], learners: [], witnesses: [], autoLeave: false };
  if (record.start === "join") return noMembers;
  const ids = (members: readonly MemberRecord[]): ServerId[] =>
    members.flatMap((member) => (member.serverId === null ? [] : [serverId(member.serverId)])).sort();
  const standbys = standbysOf(record);
  return {
    voters: ids(record.members.filter((member) => !standbys.includes(member))),
    outgoing: [],
    learners: ids(standbys),
    witnesses: ids(record.members.filter((member) => member.witness)),
    autoLeave: false,
    ...(record.restored?.recovers === undefined ? {} : { directory: awaitedMembers(record, standbys) }),
  };
}

/** A recovered cluster lists its other members as if they had just been added (R37). */
function awaitedMembers({ members }: NodeRecord, standbys: readonly MemberRecord[]): MemberDirectory {
  const entries = members.map((member) => {
    const { serverId: id, ...rest } = member;
    return {
      ...rest,
      id: id === null ? null : serverId(id),
      willVote: id === null && !standbys.includes(member),
    };
  });
  return { members: entries, removed: [] };
}
