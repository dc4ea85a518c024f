// Lists the quotas and the owners of leases. Root sees all of them, and any other user only what concerns it (A11).
import type { Holder, StateMachine } from "@raftkv/fsm";
import { ownerOfHolder, userHolder } from "@raftkv/fsm";
import { Op, listPageReply } from "@raftkv/protocol";
import { prefixRange } from "@raftkv/base";
import type {
  Limits,
  ListPage,
  ListPageRequest,
  OwnedLeases,
  QuotaStatus,
  WireReply,
} from "@raftkv/protocol";
import type { Login } from "../../auth/login.js";
import { withFullestUse } from "../../service/holders/report.js";
import type { VitalsExchange } from "../../service/vitals/vitals-exchange.js";

const PAGE_BYTES = 512 * 1024;

export interface SharingOptions {
  readonly limits: Limits;
  readonly allHolders: VitalsExchange["holders"];
}

export async function sharingReply(
  { from, op, requestId }: ListPageRequest,
  { sharing, users }: StateMachine,
  login: Login | undefined,
  { allHolders, limits: { frameBytes } }: SharingOptions,
): Promise<WireReply> {
  const number = login?.numberIn(users) ?? 0;
  const rights = users.rightsOf(number);
  const name = users.numbered(number)?.name ?? "";
  const isRoot = rights?.isRoot === true;
  const bytesMax = Math.min(PAGE_BYTES, frameBytes >> 1);
  if (op === Op.leaseOwners)
    return listPageReply(
      requestId,
      op,
      ownersPage(sharing.leaseOwners(), isRoot ? null : userHolder(name), from, bytesMax),
    );
  // The use of a prefix tells about its keys, so only those who may read them all see it.
  const isShown = (quota: QuotaStatus): boolean =>
    quota.scope === "user"
      ? quota.name === name
      : rights?.toRead(prefixRange(Buffer.from(quota.name, "latin1"))) === null;
  const shown = sharing.quotas().filter((quota) => isRoot || isShown(quota));
  const isPerMember = shown
    .slice(from)
    .some(({ limits }) => (limits.connections ?? limits.watches) !== undefined);
  const rows = (isPerMember ? await allHolders() : []).flatMap(({ answer }) => answer?.holders ?? []);
  const quotas = shown.map((quota) => withFullestUse(quota, rows));
  let to = from;
  let bytes = 0;
  while (to < quotas.length && bytes < bytesMax) bytes += Buffer.byteLength(JSON.stringify(quotas[to++]));
  return listPageReply(requestId, op, { rows: quotas.slice(from, to), next: to < quotas.length ? to : null });
}

/** Lists the leases from the id `from` on. With `only`, it lists just those of that holder. */
function ownersPage(
  owners: ReadonlyMap<number, Holder>,
  only: Holder | null,
  from: number,
  bytesMax: number,
): ListPage<OwnedLeases> {
  const rows = new Map<Holder, OwnedLeases>();
  let bytes = 0;
  for (const lease of Float64Array.from(owners.keys()).sort()) {
    const holder = lease < from ? undefined : owners.get(lease);
    if (holder === undefined || (only !== null && holder !== only)) continue;
    if (bytes >= bytesMax) return { rows: [...rows.values()], next: lease };
    let row = rows.get(holder);
    if (row === undefined) {
      rows.set(holder, (row = { owner: ownerOfHolder(holder), leases: [] }));
      bytes += Buffer.byteLength(JSON.stringify(row));
    }
    row.leases.push(lease);
    bytes += String(lease).length + 1;
  }
  return { rows: [...rows.values()], next: null };
}
