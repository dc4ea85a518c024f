// The requests about quotas and the owners of leases.
import { Op, quotaChangeRequest } from "@raftkv/protocol";
import type { LeaseInfo, ListOp, ListPage, OwnedLeases, QuotaChange } from "@raftkv/protocol";
import type { RequestOptions } from "../options/options.js";
import type { Call } from "./call.js";
import { fieldsOf, leaseListCall, rareCall } from "./rare-calls.js";

export type Submit = (call: Call, options: RequestOptions) => Promise<unknown>;

export function quotaChangeCall(change: QuotaChange): Call {
  return rareCall(Op.quotaChange, true, (id, ms) => quotaChangeRequest(id, ms, change), fieldsOf);
}

export async function allRows<Row>(submit: Submit, op: ListOp, options: RequestOptions): Promise<Row[]> {
  const pages: (readonly Row[])[] = [];
  for (let next: number | null = 0; next !== null;) {
    const from: number = next;
    const page = (await submit(
      rareCall(op, false, (id, ms) => [id, op, ms, from], fieldsOf),
      options,
    )) as ListPage<Row>;
    pages.push(page.rows);
    next = page.next;
  }
  return pages.flat();
}

/** Lists the leases with their owners, which take a request of their own. */
export async function listLeases(submit: Submit, options: RequestOptions): Promise<readonly LeaseInfo[]> {
  const leases = (await submit(leaseListCall(), options)) as readonly LeaseInfo[];
  if (leases.length === 0) return leases;
  const rows = await allRows<OwnedLeases>(submit, Op.leaseOwners, options);
  const owners = new Map(rows.flatMap(({ leases: ids, owner }) => ids.map((id) => [id, owner] as const)));
  return leases.map((info) => {
    const owner = owners.get(info.lease);
    return owner === undefined ? info : { ...info, owner };
  });
}
