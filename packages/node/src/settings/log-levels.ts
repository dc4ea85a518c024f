export const LOG_LEVELS = [
  "trace",
  "debug",
  "info",
  "warn",
  "error",
  "fatal",
  "silent",
] as const satisfies readonly LogLevel[];
/** The levels of a node's log, from the most detailed to none. */
export type LogLevel = "trace" | "debug" | "info" | "warn" | "error" | "fatal" | "silent";

/** The log formats. `auto` means text on a terminal, and JSON otherwise. */
export const LOG_STYLES = ["auto", "text", "json"] as const satisfies readonly LogStyle[];
/** The format of a node's log. "auto" means text on a terminal, and JSON otherwise. */
export type LogStyle = "auto" | "text" | "json";
