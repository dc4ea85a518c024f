import { HistoryError } from "./errors.js";
import { operationFields } from "./fields.js";
import type { Operation } from "./history.js";
import { validateHistory } from "./validate.js";

/** Formats a history as JSON lines, one operation per line. */
export function formatHistory(history: readonly Operation[]): string {
  return history.map((operation) => `${JSON.stringify(operation)}\n`).join("");
}

/**
 * Parses a history from JSON lines. Either each line is a whole operation, or each line is an event in history order,
 * such as `{"type":"invoke","process":0,"op":"put","key":"a","value":"1"}` followed later by
 * `{"type":"ok","process":0,"revision":7}` (or `fail` or `unknown`). Empty lines are skipped. Optional response fields
 * may be omitted. `key` may be omitted if the history has only one key.
 * @throws {HistoryError} for the first invalid line.
 */
export function parseHistory(text: string): Operation[] {
  const parser = new HistoryParser();
  for (const line of text.split("\n")) parser.add(line);
  return parser.finish();
}

type Fields = Readonly<Record<string, unknown>>;

/** An incremental version of `parseHistory`, for files that are too large for one string. */
export class HistoryParser {
  readonly #history: Fields[] = [];
  /** The line number of each operation, or of its `invoke` event. */
  readonly #operationLines: number[] = [];
  readonly #pendingByProcess = new Map<unknown, { operation: Record<string, unknown>; line: number }>();
  #lineNumber = 0;
  /** The first non-empty line decides the form. Null until then. */
  #form: "operations" | "events" | null = null;

  /** @throws {HistoryError} the line is invalid. */
  add(line: string): void {
    this.#lineNumber += 1;
    if (line.trim() === "") return;
    const record = parseLine(line, this.#lineNumber);
    const form = "type" in record ? "events" : "operations";
    if (this.#form !== null && this.#form !== form)
      throw new HistoryError(
        "operations and events are mixed; a history is written in one of the two forms",
        this.#lineNumber,
      );
    this.#form = form;
    if (form === "events") this.#addEvent(record);
    else this.#push(withDefaults(record));
  }

  /** @throws {HistoryError} for the first line with an invalid operation. */
  finish(): Operation[] {
    const history = this.#history as unknown as Operation[];
    validateHistory(history, undefined, this.#operationLines);
    return history;
  }

  #addEvent({ type, ...fields }: Fields): void {
    const { process } = fields;
    const pending = this.#pendingByProcess.get(process);
    const who = `process ${JSON.stringify(process) ?? "(none given)"}`;
    if (type === "invoke") {
      if (pending !== undefined)
        throw new HistoryError(
          `${who} is still waiting for an answer to what it asked on line ${pending.line}`,
          this.#lineNumber,
        );
      // Line numbers serve as history positions. The outcome stays unknown unless a later event completes the call.
      const operation = { ...withDefaults(fields), call: this.#lineNumber, return: null, outcome: "unknown" };
      this.#push(operation);
      this.#pendingByProcess.set(process, { operation, line: this.#lineNumber });
    } else if (type === "ok" || type === "fail" || type === "unknown" || type === "info") {
      if (pending === undefined) throw new HistoryError(`${who} waits for no answer`, this.#lineNumber);
      this.#pendingByProcess.delete(process);
      if (type === "unknown" || type === "info") return;
      const answer = type === "ok" ? responseFields(fromJepsen(fields), pending.operation) : {};
      Object.assign(pending.operation, answer, { return: this.#lineNumber, outcome: type });
    } else {
      throw new HistoryError(
        `type is ${JSON.stringify(type)}; allowed: invoke, ok, fail, unknown`,
        this.#lineNumber,
      );
    }
  }

  #push(operation: Fields): void {
    this.#history.push(operation);
    this.#operationLines.push(this.#lineNumber);
  }
}

function parseLine(line: string, at: number): Fields {
  let record: unknown;
  try {
    record = JSON.parse(line);
  } catch (error) {
    throw new HistoryError(`is not JSON: ${(error as Error).message}`, at);
  }
  if (typeof record !== "object" || record === null || Array.isArray(record))
    throw new HistoryError("is not a JSON object", at);
  return record as Fields;
}

/** Sets omitted response fields to null, so that all operations of one kind have the same shape. */
function withDefaults(record: Fields): Fields {
  const renamed = fromJepsen(record);
  const fields = operationFields[renamed["op"] as Operation["op"]] as
    | (typeof operationFields)[Operation["op"]]
    | undefined;
  const response = Object.keys(fields?.response ?? {}).map((name) => [name, null] as const);
  return { ...Object.fromEntries(response), key: "", ...renamed };
}

/** Translates Jepsen's field names and value shapes to the ones used here. */
function fromJepsen(record: Fields): Fields {
  const { f, ...rest } = record;
  const renamed: Record<string, unknown> =
    f === undefined || "op" in record ? { ...record } : { ...rest, op: f };
  const { key, outcome, value } = renamed;
  if (typeof key === "number") renamed["key"] = String(key);
  if (outcome === "info") renamed["outcome"] = "unknown";
  if (renamed["op"] === "cas" && Array.isArray(value) && !("expected" in renamed)) {
    const [expected, next] = value as unknown[];
    Object.assign(renamed, { expected, value: next });
  }
  if (renamed["op"] === "txn" && Array.isArray(value) && !("steps" in renamed)) {
    delete renamed["value"];
    renamed["steps"] = value;
  }
  if (Array.isArray(renamed["steps"])) renamed["steps"] = renamed["steps"].map(stepFromJepsen);
  return renamed;
}

function stepFromJepsen(step: unknown): unknown {
  if (!Array.isArray(step)) return step;
  const [kind, key, ...rest] = step as unknown[];
  return [kind === "r" ? "read" : kind, typeof key === "number" ? String(key) : key, ...rest];
}

/** Keeps only the response fields, so that a response event cannot overwrite the request. */
function responseFields(answer: Fields, operation: Fields): Fields {
  const fields = operationFields[operation["op"] as Operation["op"]] as
    | (typeof operationFields)[Operation["op"]]
    | undefined;
  const response = Object.keys(fields?.response ?? {});
  return Object.fromEntries(Object.entries(answer).filter(([name]) => response.includes(name)));
}
