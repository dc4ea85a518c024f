import type { Operation } from "./history.js";

/** A field validator, and a description of the values that it accepts. */
export type Check = readonly [accepts: (value: unknown) => boolean, expected: string];

const scalar: Check = [
  (v) => v === null || typeof v === "string" || typeof v === "boolean" || isNumber(v),
  "a string, a number, a boolean or null",
];
export const text: Check = [(v) => typeof v === "string", "a string"];
const textOrNull: Check = [(v) => v === null || typeof v === "string", "a string or null"];
const flag: Check = [(v) => typeof v === "boolean", "true or false"];
const flagOrNull: Check = [(v) => v === null || typeof v === "boolean", "true, false or null"];
const element: Check = [isElement, "a string or a number"];
const elements: Check = [(v) => Array.isArray(v) && v.every(isElement), "an array of strings or numbers"];
export const count: Check = [(v) => isPosition(v), "an integer of 0 or more"];
const countOrNull: Check = [(v) => v === null || isPosition(v), "an integer of 0 or more, or null"];
const integer: Check = [(v) => Number.isSafeInteger(v), "an integer"];
const integerOrNull: Check = [(v) => v === null || Number.isSafeInteger(v), "an integer or null"];
const step: Check = [(v) => Number.isSafeInteger(v) && v !== 0, "an integer that is not 0"];

const amount: Check = [(v) => Number.isSafeInteger(v) && (v as number) > 0, "an integer of 1 or more"];
const milliseconds: Check = [(v) => typeof v === "number" && v >= 0, "a number of 0 or more"];
const millisecondsOrNull: Check = [(v) => v === null || milliseconds[0](v), "a number of 0 or more, or null"];
const steps: Check = [
  (v) => Array.isArray(v) && v.every(isStep),
  'an array of ["append", key, element] and ["read", key, elements or null]',
];
const answeredSteps: Check = [
  (v) => steps[0](v) && (v as unknown[][]).every(([kind, , read]) => kind !== "read" || read !== null),
  "an array of steps in which every read has its elements",
];
const balances: Check = [
  (v) => isRecord(v) && Object.values(v).every((held) => Number.isSafeInteger(held)),
  "an object of integers, by account",
];
const entries: Check = [
  (v) => Array.isArray(v) && v.every((entry) => isPair(entry, "string") && amount[0](entry[1])),
  "an array of [appender, sequence]",
];
const changes: Check = [
  (v) => Array.isArray(v) && v.every(isChange),
  "an array of [key, value], with null for the value of a delete",
];
const received: Check = [
  (v) => Array.isArray(v) && v.every(isMessage),
  'an array of {"revision", "changes"} and {"progress"}',
];
const texts: Check = [
  (v) => Array.isArray(v) && v.length > 0 && v.every(text[0]),
  "an array of one or more strings",
];
const records: Check = [
  (v) => Array.isArray(v) && v.every((one) => isPair(one, "number") && isPosition(one[0]) && text[0](one[1])),
  "an array of [number, body]",
];

export interface Fields {
  /** The request fields, which are required for every outcome. */
  readonly request: Readonly<Record<string, Check>>;
  /** The response fields, which are validated only if the outcome is `ok`. */
  readonly response: Readonly<Record<string, Check>>;
}

/** The fields of each kind of operation, in addition to the fields that all operations share. */
export const operationFields: Readonly<Record<Operation["op"], Fields>> = {
  read: { request: {}, response: { value: scalar } },
  write: { request: { value: scalar }, response: {} },
  cas: { request: { expected: scalar, value: scalar }, response: { swapped: flag } },
  get: {
    request: {},
    response: {
      value: textOrNull,
      modRevision: countOrNull,
      createRevision: countOrNull,
      version: countOrNull,
    },
  },
  put: { request: { value: text }, response: { revision: countOrNull } },
  delete: { request: {}, response: { deleted: flagOrNull, revision: countOrNull } },
  add: { request: { value: element }, response: {} },
  members: { request: {}, response: { values: elements } },
  increment: { request: { by: step }, response: { total: integerOrNull } },
  total: { request: {}, response: { total: integer } },
  append: { request: { value: text }, response: {} },
  txn: { request: { steps }, response: { steps: answeredSteps } },
  transfer: { request: { from: text, to: text, amount }, response: { done: flagOrNull } },
  balances: { request: {}, response: { balances } },
  submit: { request: { appender: text, sequence: amount }, response: {} },
  log: { request: {}, response: { entries } },
  acquire: { request: {}, response: { token: countOrNull } },
  release: { request: { token: count }, response: {} },
  guarded: { request: { token: count }, response: { accepted: flag } },
  grant: { request: { ttlMs: amount, callMs: milliseconds }, response: { returnMs: milliseconds } },
  renew: { request: { callMs: milliseconds }, response: { found: flagOrNull, returnMs: millisecondsOrNull } },
  revoke: { request: { callMs: milliseconds }, response: { returnMs: millisecondsOrNull } },
  alive: { request: { callMs: milliseconds }, response: { alive: flag, returnMs: milliseconds } },
  change: { request: { changes }, response: { revision: countOrNull } },
  watch: { request: { watcher: text, start: text, end: textOrNull, from: count }, response: { received } },
  publish: {
    request: { bodies: texts, writer: textOrNull, matchSeq: countOrNull, fence: textOrNull },
    response: { first: countOrNull },
  },
  consume: { request: { from: count, toTail: flag }, response: { records } },
  trim: { request: { seq: count }, response: {} },
  fence: { request: { fence: text }, response: {} },
};

function isNumber(value: unknown): value is number {
  return typeof value === "number" && !Number.isNaN(value);
}

function isElement(value: unknown): boolean {
  return typeof value === "string" || isNumber(value);
}

function isPosition(value: unknown): boolean {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

function isRecord(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function isPair(value: unknown, first: string): value is [unknown, unknown] {
  return Array.isArray(value) && value.length === 2 && typeof value[0] === first;
}

function isStep(value: unknown): boolean {
  if (!Array.isArray(value) || value.length !== 3 || typeof value[1] !== "string") return false;
  if (value[0] === "append") return isElement(value[2]);
  return value[0] === "read" && (value[2] === null || elements[0](value[2]));
}

function isChange(value: unknown): boolean {
  return isPair(value, "string") && (value[1] === null || typeof value[1] === "string");
}

function isMessage(value: unknown): boolean {
  if (!isRecord(value)) return false;
  return "progress" in value
    ? isPosition(value["progress"])
    : isPosition(value["revision"]) && changes[0](value["changes"]);
}
