// Encodes the prefixes' quotas for a checkpoint. Newer log formats append sections, each with a row for every quota:
// `STEPS_FORMAT` adds the queue metadata, and `OVERDRAFT_FORMAT` the overdraft.
import { QUOTA_LIMITS } from "@raftkv/protocol/quotas";
import { readName, writeName } from "../auth/users-change.js";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { OVERDRAFT_FORMAT, STEPS_FORMAT } from "../command/log-format.js";
import { changedLimits, readLimits, writeLimits } from "./quota-limits.js";
import { emptyQuota } from "./quota-rule.js";
import type { PrefixQuota } from "./quota-rule.js";

export function writeQuotas(writer: ByteWriter, quotas: readonly PrefixQuota[], logFormat: number): void {
  writer.list(quotas, (_, { name, limits, keys, bytes, uncounted }) => {
    writeName(writer, name);
    writeLimits(writer, "prefix", limits);
    writer.varint(keys);
    writer.varint(bytes);
    // An empty blob stands for null. A real `uncounted` is never empty, because it follows a key of the first page.
    writer.blob(uncounted ?? new Uint8Array());
  });
  if (logFormat < STEPS_FORMAT) return;
  for (const { queueMetadata } of quotas)
    for (const limit of QUOTA_LIMITS.prefix) writer.varint(queueMetadata[limit]);
  if (logFormat < OVERDRAFT_FORMAT) return;
  for (const { jobBytes, overdraftBytes, owedBytes } of quotas)
    for (const figure of [jobBytes, overdraftBytes, owedBytes]) writer.varint(figure);
}

export function readQuotas(reader: ByteReader): PrefixQuota[] {
  const quotas = reader.list((): PrefixQuota => {
    const name = readName(reader);
    const limits = changedLimits({}, readLimits(reader, "prefix")) ?? {};
    const keys = reader.varint();
    const bytes = reader.varint();
    const from = Uint8Array.from(reader.blob());
    return { ...emptyQuota(name), limits, keys, bytes, uncounted: from.length === 0 ? null : from };
  });
  if (reader.isAtEnd) return quotas;
  for (const { queueMetadata } of quotas)
    for (const limit of QUOTA_LIMITS.prefix) queueMetadata[limit] = reader.varint();
  if (reader.isAtEnd) return quotas;
  for (const quota of quotas) {
    quota.jobBytes = reader.varint();
    quota.overdraftBytes = reader.varint();
    quota.owedBytes = reader.varint();
  }
  return quotas;
}
