import type { RouteChange } from "@raftkv/protocol/model";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";

export function writeRoute(writer: ByteWriter, route: RouteChange): void {
  writer.varint(route.routeId);
  writer.varint(route.groupId);
  writer.byte(route.end === null ? 0 : 1);
  writer.blob(route.start);
  if (route.end !== null) writer.blob(route.end);
}

export function readRoute(reader: ByteReader): RouteChange {
  const routeId = reader.varint();
  const groupId = reader.varint();
  const bounded = reader.byte();
  const start = reader.blob();
  return { routeId, start, end: bounded === 0 ? null : reader.blob(), groupId };
}
