import { HOUR_MS } from "./knob.js";
import type { Knob } from "./knob.js";

export const AUTH_KNOBS = {
  passwordCost: {
    default: 15,
    min: 1,
    max: 20,
    unit: "count",
    description:
      "scrypt's cost for new passwords, as log2 N; 15 takes 32 MiB and meets OWASP's minimum, and each step doubles the memory",
  },
  ticketTtlMs: {
    default: HOUR_MS,
    min: 1_000,
    max: 365 * 24 * HOUR_MS,
    unit: "ms",
    description:
      "how long a ticket logs in new connections, and how long a token of etcd's API may go unused",
  },
  maxWaitingLogins: {
    default: 4_096,
    min: 1,
    max: 100_000,
    unit: "count",
    description: "passwords that wait for their check",
  },
  maxAuthItems: {
    default: 100_000,
    min: 3,
    max: 1_000_000,
    unit: "count",
    description: "users, roles, grants of roles and permissions, all together",
  },
} as const satisfies Readonly<Record<string, Knob>>;
