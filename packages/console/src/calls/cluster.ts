import type { Service } from "@raftkv/node";
import { defineCall } from "../call.js";
import { Overview } from "../cluster/overview.js";

const overviews = new WeakMap<Service, Overview>();

/** `since` is the `stampMs` of the page's last result, or 0. The call needs no leader, because it reads no keys. */
const cluster = defineCall({
  kind: "read",
  takes: { since: "count" },
  run(user, { since }) {
    const { service } = user;
    if (service.options.statusAccess === "root") user.admit("root");
    const overview = overviews.get(service) ?? new Overview(service);
    overviews.set(service, overview);
    return overview.since(since);
  },
});

export const CLUSTER_CALLS = { cluster };
