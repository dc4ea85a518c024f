export const LOG_LEVELS = ["trace", "debug", "info", "warn", "error", "fatal", "silent"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/** The log formats. `auto` means text on a terminal, and JSON otherwise. */
export const LOG_STYLES = ["auto", "text", "json"] as const;
export type LogStyle = (typeof LOG_STYLES)[number];
