import { HOUR_MS } from "./numeric-setting.js";
import type { NumericSetting } from "./numeric-setting.js";

export const AUTH_SETTINGS = {
  passwordCost: {
    default: 15,
    min: 1,
    max: 20,
    unit: "count",
    description:
      "scrypt's log2 N for new passwords; 15 uses 32 MiB and meets OWASP's minimum, and each step doubles that",
  },
  ticketTtlMs: {
    default: HOUR_MS,
    min: 1_000,
    max: 365 * 24 * HOUR_MS,
    unit: "ms",
    description: "the lifetime of a login ticket, and the idle timeout of an etcd token",
  },
  maxWaitingLogins: {
    default: 4_096,
    min: 1,
    max: 100_000,
    unit: "count",
    description: "logins queued for a password check",
  },
  maxAuthItems: {
    default: 100_000,
    min: 3,
    max: 1_000_000,
    unit: "count",
    description: "users, roles, role grants and permissions in total",
  },
} as const satisfies Readonly<Record<string, NumericSetting>>;
