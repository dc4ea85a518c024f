import { del, put, streamOfKey } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { leaseNumberOf } from "@raftkv/etcd";
import type { KeyValue } from "@raftkv/etcd";
import { KeyBatches } from "../export/key-batches.js";

const PIPELINE_SIZE = 32;

export class Writer extends KeyBatches {
  constructor(client: Client, batchTimeoutMs: number, onRevision: (revision: number) => void) {
    super(client, { pipelineSize: PIPELINE_SIZE, batchTimeoutMs, onRevision });
  }

  put({ key, lease, value }: KeyValue): Promise<void> {
    // `anyKey` allows an etcd key that happens to look like the internal key of a stream's records.
    const fields = { anyKey: streamOfKey(key) !== null, lease: leaseNumberOf(lease) };
    return this.add({ operation: put(key, value, fields), key, bytes: key.length + value.length });
  }

  delete(key: Buffer): Promise<void> {
    return this.add({ operation: del(key), key, bytes: key.length });
  }
}
