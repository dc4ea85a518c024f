import { createHash } from "node:crypto";
import type { Caller } from "../api/caller.js";
import { refuse } from "../api/errors.js";
import type { Call } from "../grpc/call.js";
import type { SnapshotResponse } from "../wire/index.js";
import { VERSIONS } from "./versions.js";

const BLOCK_BYTES = 512;
const DIGEST_BYTES = 32;
/** Far below the 4 MiB that gRPC clients take by default. */
const BLOB_BYTES = 256 * 1024;

/** Sends our snapshot file in the frame that etcdctl checks: zeros up to a multiple of 512 bytes, then the SHA-256 of all before. */
export async function sendSnapshot(caller: Caller, call: Call<SnapshotResponse>): Promise<void> {
  const { member } = caller;
  const version = VERSIONS.storage;
  const hash = createHash("sha256");
  let sentBytes = 0;
  const write = async (bytes: Uint8Array): Promise<void> => {
    hash.update(bytes);
    sentBytes += bytes.length;
    for (let at = 0; at < bytes.length; at += BLOB_BYTES) {
      const blob = bytes.subarray(at, at + BLOB_BYTES);
      // The size is not known in advance. Clients take 0 for the end, so this is what remains at least.
      const remaining_bytes = bytes.length - at - blob.length + DIGEST_BYTES;
      await caller.wait<void>((resolve) => {
        call.onDrain = resolve;
        if (call.send({ remaining_bytes, blob, version })) resolve();
      });
    }
  };
  const refusal = await member.node.saveSnapshot(write, member.identityOf(call).login);
  if (refusal !== null) refuse(member.statusOf(refusal));
  await write(Buffer.alloc((BLOCK_BYTES - (sentBytes % BLOCK_BYTES)) % BLOCK_BYTES));
  call.reply({ blob: hash.digest(), version });
}
