import type { Mark } from "./mark.js";

const RELAYS = "node/src/native/relays.ts";
const FINDER = "client/src/transport/leader-finder.ts";
const POOL = "client/src/transport/connection-pool.ts";

/** The rare branches of connections that a member relays to the leader (C13). */
export const RELAY_MARKS: readonly Mark[] = [
  {
    name: "a relay breaks under a write",
    file: FINDER,
    before: "this.#forgetLeaderIfUnreachable(connection);",
    when: "connection.isRelayed && connection.inFlight.values().some(({ call }) => call.isWrite)",
  },
  {
    name: "a relay ends at a node that does not lead",
    file: FINDER,
    before: 'connection.fail(new RaftKvError("UNAVAILABLE", `node ${welcome.nodeName} is not the leader`));',
  },
  {
    name: "a relayed client goes direct",
    file: POOL,
    before: "this.#owner.left(connection);",
    when: "connection.isRelayed && connection.isOpen && !leader.isRelayed",
  },
  {
    name: "a client that knows of no leader asks a balancer for a relay",
    file: POOL,
    before: "this.relays.dialed(nextDial, now);",
    when: "hint === null",
  },
  {
    name: "the leader changes before it answers a relay",
    file: RELAYS,
    before: "for (const relay of this.#dialQueues.get(TO_LEADER) ?? []) relay.refuse();",
    when: "(this.#dialQueues.get(TO_LEADER)?.size ?? 0) > 0",
  },
];
