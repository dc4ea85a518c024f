import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";

/** An etcd alarm. The state machine only stores alarms, and the etcd API layer enforces them. */
export interface Alarm {
  /** An unsigned 64-bit member id. */
  readonly member: bigint;
  readonly type: number;
}

export const ALARMS_MAX = 256;

export function writeAlarm(writer: ByteWriter, { member, type }: Alarm): void {
  writer.wide(member);
  writer.varint(type);
}

export function readAlarm(reader: ByteReader): Alarm {
  return { member: reader.wide(), type: reader.varint() };
}

export function writeAlarms(writer: ByteWriter, alarms: readonly Alarm[]): void {
  writer.varint(alarms.length);
  for (const alarm of alarms) writeAlarm(writer, alarm);
}

export function readAlarms(reader: ByteReader): Alarm[] {
  return reader.list(readAlarm);
}
