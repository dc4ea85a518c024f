import { EtcdTrailer } from "@raftkv/node";
import { Op, leaderTransferRequest } from "@raftkv/protocol";
import { asyncRoute, runCall } from "../api/caller.js";
import type { Caller } from "../api/caller.js";
import {
  BAD_DOWNGRADE_FORMAT,
  BAD_DOWNGRADE_TARGET,
  BAD_TRANSFEREE,
  NOT_LEADER,
  NO_LEADER,
  refuse,
} from "../wire/errors.js";
import type { LocalMember } from "../api/local-member.js";
import { isLearnerToEtcd } from "../cluster/cluster-service.js";
import { memberIdOf } from "../api/member-ids.js";
import { route } from "../calls/call.js";
import type { Call, Route } from "../calls/call.js";
import { clamped } from "../kv/selection.js";
import { ALARM_TYPE, DOWNGRADE_ACTION, Maintenance } from "../wire/index.js";
import type {
  AlarmMember,
  HashKVResponse,
  Id,
  Init,
  SnapshotResponse,
  StatusResponse,
} from "../wire/index.js";
import { alarmsOf, serveAlarm } from "../api/alarms.js";
import { VERSIONS } from "./versions.js";

/** The trailer ends with a digest of this size. As in etcd, the digest is sent as a separate message. */
const DIGEST_BYTES = 32;
/** Well below the 4 MiB message limit that gRPC clients have by default. */
const BLOB_BYTES = 256 * 1024;

/** The smallest database size that is reported. It must not be 0, because monitoring tools divide by it. */
const SIZE_BYTES_MIN = 4_096;

export function maintenanceRoutes(member: LocalMember): Route[] {
  return [
    asyncRoute(member, Maintenance.Alarm, async (request, caller) => {
      const alarms = await serveAlarm(caller, request);
      return { header: member.header(), alarms };
    }),
    asyncRoute(member, Maintenance.Status, () => status(member)),
    // Defragment is a no-op, because the store reclaims space automatically.
    route(Maintenance.Defragment, (_request, call) => call.reply({})),
    asyncRoute(member, Maintenance.Hash, async (_request, caller) => {
      const { hash, header } = await hashOf(caller, 0);
      return { header, hash };
    }),
    asyncRoute(member, Maintenance.HashKV, ({ revision }, caller) => hashOf(caller, clamped(revision))),
    route(Maintenance.Snapshot, (_request, call) =>
      runCall(member, call, (caller) => sendSnapshot(caller, call)),
    ),
    asyncRoute(member, Maintenance.MoveLeader, async ({ targetID }, caller) => {
      await moveLeader(caller, targetID);
      return {};
    }),
    // Downgrades are rejected, because there is no earlier etcd version to return to.
    route(Maintenance.Downgrade, ({ action, version }, call) => {
      if (action === DOWNGRADE_ACTION.CANCEL) call.reply({ header: member.header(), version: "3.6" });
      else call.fail(/^\d+\.\d+(?:\.\d+)?$/.test(version) ? BAD_DOWNGRADE_TARGET : BAD_DOWNGRADE_FORMAT);
    }),
  ];
}

async function status(member: LocalMember): Promise<Init<StatusResponse>> {
  const { node } = member;
  // A restart sets the store back to its checkpoint, but the revision of an etcd member never goes back.
  const refusal = await member.condition.whenReplayed();
  if (refusal !== null) refuse(member.statusOf(refusal));
  // The read fails if a snapshot replaces the store meanwhile. The status is then returned without the size.
  const sizes = await node
    .data()
    ?.store.sizes()
    .catch(() => undefined);
  const storedBytes = sizes === undefined ? 0 : sizes.latestBytes + sizes.historyBytes + sizes.unwrittenBytes;
  const dbSize = Math.max(storedBytes, SIZE_BYTES_MIN);
  const nodeStatus = await node.status(false);
  const { leader } = node;
  return {
    header: member.header(),
    version: VERSIONS.etcdserver,
    dbSize,
    leader: leader === null ? 0 : memberIdOf(leader),
    raftIndex: nodeStatus.commitIndex,
    raftTerm: nodeStatus.term,
    raftAppliedIndex: nodeStatus.appliedIndex,
    errors: [
      ...(leader === null ? [NO_LEADER.message] : []),
      ...alarmsOf(member, nodeStatus).map(describe),
      ...(nodeStatus.failure === null ? [] : [`raftkv: ${nodeStatus.failure.message}`]),
    ],
    dbSizeInUse: dbSize,
    isLearner: node.members().some((info) => info.serverId === node.serverId && isLearnerToEtcd(info)),
    storageVersion: VERSIONS.storage,
    dbSizeQuota: dbSize + nodeStatus.diskFreeBytes,
    downgradeInfo: {},
  };
}

/** Formats an alarm in protobuf's text format, as etcd does. */
function describe({ alarm, memberID }: AlarmMember): string {
  const name = alarm === ALARM_TYPE.NOSPACE ? "NOSPACE" : "CORRUPT";
  return `${memberID === 0 ? "" : `memberID:${memberID} `}alarm:${name} `;
}

/** Returns 32 bits of the hash that is used to compare replicas. Revision 0 means the latest. */
function hashOf(caller: Caller, revision: number): Promise<Init<HashKVResponse>> {
  return caller.read({
    linearizable: false,
    isLarge: true,
    async run({ store }) {
      const header = caller.member.header(store.revision);
      const compact_revision = store.compactionFloor || -1;
      const storeHash = await store.hash(revision || store.revision);
      const hash = Number.parseInt(storeHash.hash.slice(0, 8), 16);
      return { header, hash, compact_revision, hash_revision: storeHash.revision };
    },
  });
}

async function moveLeader(caller: Caller, id: Id): Promise<void> {
  const { node } = caller.member;
  if (!node.leads) refuse(NOT_LEADER);
  const target = node.members().find((info) => memberIdOf(info) === id);
  if (target?.role !== "voter" || target.witness) refuse(BAD_TRANSFEREE);
  if (!target.leader) await caller.ask(Op.leaderTransfer, leaderTransferRequest(1, 0, target.name));
}

/** Streams a raftkv snapshot file, followed by the trailer that etcdctl verifies. */
async function sendSnapshot(caller: Caller, call: Call<SnapshotResponse>): Promise<void> {
  const { member } = caller;
  const version = VERSIONS.storage;
  const trailer = new EtcdTrailer();
  const write = async (bytes: Uint8Array): Promise<void> => {
    trailer.add(bytes);
    for (let at = 0; at < bytes.length; at += BLOB_BYTES) {
      const blob = bytes.subarray(at, at + BLOB_BYTES);
      // The total size is not known yet, so `remaining_bytes` is only a lower bound. Clients treat 0 as the end of the
      // snapshot, so the size of the final digest is added to keep the value positive.
      const remaining_bytes = bytes.length - at - blob.length + DIGEST_BYTES;
      await caller.wait<void>((resolve) => {
        call.onDrain = resolve;
        if (call.send({ remaining_bytes, blob, version })) resolve();
      });
    }
  };
  const refusal = await member.node.saveSnapshot(write, member.identityOf(call).login);
  if (refusal !== null) refuse(member.statusOf(refusal));
  const trailerBytes = trailer.bytes();
  await write(trailerBytes.subarray(0, -DIGEST_BYTES));
  call.reply({ blob: trailerBytes.subarray(-DIGEST_BYTES), version });
}
