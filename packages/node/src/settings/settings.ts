import { visible } from "../base/visible-text.js";

/** Environment variables, such as `process.env`. Pass `{}` to ignore them. */
export type Environment = Readonly<Record<string, string | undefined>>;

/** An invalid setting. `setting` names the flag, variable or file location. The exit code is 2, or 69 if `mayPass`. */
export class ConfigurationError extends Error {
  override readonly name = "ConfigurationError";
  readonly code = "BAD_CONFIGURATION";
  readonly setting: string;
  readonly value: string | null;
  readonly allowed: string;
  /** Whether the error may be temporary, such as a file that does not exist yet just after boot. */
  readonly mayPass: boolean;

  constructor(setting: string, value: string | null, allowed: string, { mayPass = false } = {}) {
    const what = value === null ? `is missing: ${allowed}` : `is "${value}", but must be ${allowed}`;
    super(visible(`${setting} ${what}`));
    this.mayPass = mayPass;
    this.setting = setting;
    this.value = value;
    this.allowed = allowed;
  }
}

/** Converts `tickMs` to the config file key `tick-ms`. */
export function keyOf(option: string): string {
  return option.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** Converts `tickMs` to `--tick-ms`. */
export function flagOf(option: string): string {
  return `--${keyOf(option)}`;
}

/** Converts `tickMs` to `RAFTKV_TICK_MS`. `FSM_SYNC_MODE` is the only variable without the prefix. */
export function environmentNameOf(option: string): string {
  if (option === "fsmSyncMode") return "FSM_SYNC_MODE";
  return `RAFTKV_${keyOf(option).replaceAll("-", "_").toUpperCase()}`;
}

/** A setting's text, and the flag, variable or file location that it came from. */
export interface Given {
  readonly setting: string;
  readonly text: string;
}
