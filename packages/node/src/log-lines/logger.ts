import { createRequire } from "node:module";
import { pino } from "pino";
import type { Logger, LoggerOptions } from "pino";
import type * as PinoPretty from "pino-pretty";
import type { LogLevel } from "../settings/log-levels.js";
import { standardOutput } from "./standard-streams.js";
import type { LogLimits } from "./standard-streams.js";

export type { Logger } from "pino";

const require = createRequire(import.meta.url);

/** What every log line has beside the node's name. */
export interface LogPlace {
  readonly group: number;
  readonly term: number;
}

/** Turns a line of JSON into what is written. */
type Format = (json: string) => string;

/**
 * One JSON object a line; on a terminal lines that a person can read. `place` is asked for each line that is written. No line waits
 * for its reader: a hung log service or a full disk of logs must not stop a node, and with it every other that writes there.
 */
export function createLogger(
  level: LogLevel,
  node: string,
  place: () => LogPlace,
  limits?: LogLimits,
): Logger {
  const options = { level, base: { node }, mixin: place };
  const format: Format = process.stdout.isTTY ? forPeople() : (json) => json;
  const output = standardOutput(limits);
  if (level !== "silent") output.gapLine = gapLines(options, format);
  return pino(options, { write: (json) => output.write(format(json)) });
}

function forPeople(): Format {
  // Loaded where it is needed: 35 ms of the start of every other node.
  const { prettyFactory } = require("pino-pretty") as typeof PinoPretty;
  return prettyFactory({
    colorize: true,
    ignore: "pid,hostname,node,group,term",
    messageFormat: "{node} group {group} term {term}: {msg}",
  });
}

/** The line that tells of dropped ones looks like all others, and is written at every log level. */
function gapLines(options: LoggerOptions, format: Format): (count: number) => string {
  let line = "";
  const logger = pino({ ...options, level: "warn" }, { write: (json) => (line = format(json)) });
  return (dropped) => {
    logger.warn(
      { dropped },
      `${dropped} log lines were dropped here: the log was not read, or could not be written`,
    );
    return line;
  };
}
