import type { Service } from "@raftkv/node";
import { holdersOf } from "@raftkv/node";
import { limitFindings } from "@raftkv/node/internal/light";
import { defineCall } from "../call.js";
import { Overview } from "../cluster/overview.js";

const overviews = new WeakMap<Service, Overview>();

/** `since` is the `stampMs` of the page's last result, or 0. The call needs no leader, because it reads no keys. */
const cluster = defineCall({
  kind: "read",
  takes: { since: "count" },
  async run(user, { since }) {
    const { service } = user;
    if (service.options.statusAccess === "root") user.admit("root");
    const overview = overviews.get(service) ?? new Overview(service);
    overviews.set(service, overview);
    const state = await overview.since(since);
    // All users share the overview, so it names no holders. Root's copy gets them here (A10).
    if (!user.isRoot || !state.findings.some(({ hasHolder }) => hasHolder)) return state;
    const named = limitFindings((await holdersOf(service)).map(({ answer, name }) => ({ name, ...answer })));
    const findings = state.findings.map((finding) => {
      const reason = named.find(({ title }) => title === finding.title)?.reason;
      return reason === undefined ? finding : { ...finding, reason: `${reason}.` };
    });
    return { ...state, findings };
  },
});

export const CLUSTER_CALLS = { cluster };
