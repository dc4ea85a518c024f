export const LOG_LEVELS = ["trace", "debug", "info", "warn", "error", "fatal", "silent"] as const;
export type LogLevel = (typeof LOG_LEVELS)[number];

/** How log lines look. `auto` is text on a terminal, and JSON everywhere else. */
export const LOG_STYLES = ["auto", "text", "json"] as const;
export type LogStyle = (typeof LOG_STYLES)[number];
