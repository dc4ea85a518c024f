import { createRequire } from "node:module";
import { levels } from "pino";
import type * as PinoPretty from "pino-pretty";
import type { LogStyle } from "../settings/log-levels.js";
import type { Environment } from "../settings/settings.js";
import { visible } from "../base/visible-text.js";

const require = createRequire(import.meta.url);

/** Converts one line of pino's JSON into the text to write. */
export type LineFormat = (json: string) => string;

export interface LineReader {
  readonly isTerminal: boolean;
  readonly env: Environment;
}

interface LogRecord {
  readonly level: number;
  readonly time: number;
  readonly node: string;
  readonly group: number;
  readonly term: number;
  readonly msg?: unknown;
}

export function lineFormat(style: LogStyle, { isTerminal, env }: LineReader): LineFormat {
  if (style === "json" || (style === "auto" && !isTerminal)) return (json) => json;
  // NO_COLOR takes effect when it is set to any non-empty value (no-color.org).
  return isTerminal ? forTerminal({ colorize: (env["NO_COLOR"] ?? "") === "" }) : plainLine;
}

function forTerminal({ colorize }: { readonly colorize: boolean }): LineFormat {
  let pretty: typeof PinoPretty;
  try {
    // pino-pretty takes 35 ms to load, so it is loaded only when needed.
    pretty = require("pino-pretty") as typeof PinoPretty;
  } catch (error) {
    // pino-pretty is an optional dependency of `raftkv`, so `npm install --omit=optional` leaves it out.
    if ((error as NodeJS.ErrnoException).code === "MODULE_NOT_FOUND") return plainLine;
    throw error;
  }
  return pretty.prettyFactory({
    colorize,
    ignore: "pid,hostname,node,group,term",
    messageFormat: "{node} group {group} term {term}: {msg}",
  });
}

/**
 * Formats a record as `2026-01-31T12:00:00.000Z INFO  n1 group 1 term 3: the message`, followed by a tab and the other
 * fields as `name=JSON`. Control characters are escaped, so each record is one line and a client's text cannot forge a
 * log line. `raftkv cluster start` parses this format: see `last-words.ts` in packages/cli.
 */
function plainLine(json: string): string {
  const { level, time, node, group, term, msg = "", ...facts } = JSON.parse(json) as LogRecord;
  const label = (levels.labels[level] ?? String(level)).toUpperCase().padEnd(5);
  const head = `${new Date(time).toISOString()} ${label} ${node} group ${group} term ${term}: ${String(msg)}`;
  const fields = Object.entries(facts).map(([name, value]) => `${name}=${JSON.stringify(value)}`);
  return fields.length === 0 ? `${visible(head)}\n` : `${visible(head)}\t${visible(fields.join(" "))}\n`;
}
