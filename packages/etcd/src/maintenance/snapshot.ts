import { EtcdTrailer } from "@raftkv/node";
import type { Caller } from "../api/caller.js";
import { refuse } from "../wire/errors.js";
import type { Call } from "../calls/call.js";
import type { SnapshotResponse } from "../wire/index.js";
import { VERSIONS } from "./versions.js";

/** The trailer ends with a digest of this size. As in etcd, the digest is sent as a separate message. */
const DIGEST_BYTES = 32;
/** Well below the 4 MiB message limit that gRPC clients have by default. */
const BLOB_BYTES = 256 * 1024;

/** Streams a raftkv snapshot file, followed by the trailer that etcdctl verifies. */
export async function sendSnapshot(caller: Caller, call: Call<SnapshotResponse>): Promise<void> {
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
  const last = trailer.bytes();
  await write(last.subarray(0, -DIGEST_BYTES));
  call.reply({ blob: last.subarray(-DIGEST_BYTES), version });
}
