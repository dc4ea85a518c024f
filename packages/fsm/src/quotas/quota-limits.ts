// The limits of a quota: how they are encoded and changed, and the refusal at one.
import { QUOTA_LIMITS } from "@raftkv/protocol/quotas";
import type { QuotaChange, QuotaFigures, QuotaLimit, QuotaScope } from "@raftkv/protocol/quotas";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { refused } from "../command/result.js";
import type { Refused } from "../command/result.js";

/** Each limit has one of these tags, and a figure follows the last. */
const ABSENT = 0;
const LIFTED = 1;
const GIVEN = 2;

export type Figures = Pick<Use, "keys" | "bytes">;

/** A sum of changes to keys. */
export class Use {
  keys = 0;
  bytes = 0;

  /** Adds the change of one key. The size of an absent key is null. */
  change(sizeBefore: number | null, sizeAfter: number | null): void {
    this.keys += Number(sizeAfter !== null) - Number(sizeBefore !== null);
    this.bytes += (sizeAfter ?? 0) - (sizeBefore ?? 0);
  }
}

export function writeQuotaChange(writer: ByteWriter, { scope, name, limits }: QuotaChange): void {
  writer.byte(scope === "prefix" ? 1 : 0);
  writer.blob(name);
  writeLimits(writer, scope, limits);
}

export function readQuotaChange(reader: ByteReader): QuotaChange {
  const scope = reader.byte() === 0 ? "user" : "prefix";
  return { scope, name: Uint8Array.from(reader.blob()), limits: readLimits(reader, scope) };
}

export function writeLimits(writer: ByteWriter, scope: QuotaScope, limits: QuotaChange["limits"]): void {
  for (const limit of QUOTA_LIMITS[scope]) {
    const figure = limits[limit];
    writer.byte(figure === undefined ? ABSENT : figure === null ? LIFTED : GIVEN);
    if (typeof figure === "number") writer.varint(figure);
  }
}

export function readLimits(reader: ByteReader, scope: QuotaScope): QuotaChange["limits"] {
  const limits: { [Limit in QuotaLimit]?: number | null } = {};
  for (const limit of QUOTA_LIMITS[scope]) {
    const tag = reader.byte();
    if (tag !== ABSENT) limits[limit] = tag === LIFTED ? null : reader.varint();
  }
  return limits;
}

/** Returns the limits after a change, or null if none is left. */
export function changedLimits(
  before: QuotaFigures | undefined,
  change: QuotaChange["limits"],
): QuotaFigures | null {
  const limits = Object.values(QUOTA_LIMITS)
    .flat()
    .flatMap((limit) => {
      const figure = change[limit] === undefined ? before?.[limit] : change[limit];
      return typeof figure === "number" ? [[limit, figure] as const] : [];
    });
  return limits.length === 0 ? null : Object.fromEntries(limits);
}

/** @param name the user's name or the prefix, with one character for each byte. */
export function overQuota(name: string, limit: QuotaLimit, max: number, used: number): Refused {
  const key = Uint8Array.from(name, (character) => character.charCodeAt(0));
  return { ...refused("QUOTA_EXCEEDED", { [limit]: max, used }), key };
}
