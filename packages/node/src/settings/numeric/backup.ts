import { HOUR_MS } from "./numeric-setting.js";
import type { NumericSetting } from "./numeric-setting.js";

export const BACKUP_SETTINGS = {
  backupEveryMs: {
    default: 5_000,
    min: 50,
    max: 60_000,
    unit: "ms",
    description: "with --backup-to: how often the leader copies new writes",
  },
  backupKeepMs: {
    default: 7 * 24 * HOUR_MS,
    min: 1_000,
    max: 36_500 * 24 * HOUR_MS,
    unit: "ms",
    description: "with --backup-to: how far back every moment can be restored",
  },
  backupVerifyMs: {
    default: 0,
    min: 0,
    max: 366 * 24 * HOUR_MS,
    unit: "ms",
    zero: "never",
    description: "with --backup-to: how often a follower reads the backup back; 0 or never turns that off",
  },
} as const satisfies Readonly<Record<string, NumericSetting>>;
