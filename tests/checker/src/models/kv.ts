// The sequential model of one key, against which the linearizability search tests an order of operations.
//
// The model cannot predict revisions, because all keys draw them from one counter. It learns them from the responses.
// Until a response reports ("settles") a revision, the state keeps only the bounds within which it must lie:
//
//   modRevision     above `revisionFloor`
//   createRevision  between `createdAfter` and `createdBefore`, or equal to `modRevision` after the key's first put
import type { Delete, Get, KvOperation, Put } from "../history.js";
import { ANYTHING, UNSEEN } from "../model.js";
import type { Identity, KeyModel, Model } from "../model.js";

/**
 * The state of one key in a store with revisions. Numeric fields are null while they are unknown, for example after a
 * put with an unknown outcome. The first response that reports such a field fixes its value.
 */
export interface KvState {
  /** Null if the key is missing, as it is initially. ANYTHING if the search began mid-history and cannot know yet. */
  readonly value: string | null | typeof ANYTHING;
  readonly modRevision: number | null;
  readonly createRevision: number | null;
  /** Exclusive bounds on `createRevision` while it is unknown. */
  readonly createdAfter: number;
  readonly createdBefore: number;
  /** True if the last put also created the key, so that `createRevision` equals `modRevision`. Null if unknown. */
  readonly isFirst: boolean | null;
  readonly version: number | null;
  /** The largest revision known to exist. The next change must have a larger revision. */
  readonly revisionFloor: number;
}

/** Which details this key's responses report. States omit the other details, so the search visits fewer states. */
interface Observed {
  readonly values: ReadonlySet<string>;
  /** The largest reported version, or 0. All versions above it are treated as equal. */
  readonly versionMax: number;
  readonly createRevisions: boolean;
  readonly revisions: boolean;
  /** True if a delete reported that the key existed. */
  readonly removals: boolean;
}

const MISSING_KEY: KvState = {
  value: null,
  modRevision: null,
  createRevision: null,
  createdAfter: 0,
  createdBefore: Number.POSITIVE_INFINITY,
  isFirst: false,
  version: 0,
  revisionFloor: 0,
};
const UNKNOWN_STATE: KvState = { ...MISSING_KEY, value: ANYTHING, isFirst: null, version: null };

/** Models put, get and delete on one key, including any revisions, versions and delete results that were reported. */
export const kvModel: Model<KvOperation, KvState> = {
  name: "kv",
  kinds: ["get", "put", "delete"],
  forKey(operations): KeyModel<KvOperation, KvState> {
    const observed = collectObserved(operations);
    return {
      initial: MISSING_KEY,
      anything: UNKNOWN_STATE,
      step(state, operation) {
        switch (operation.op) {
          case "get":
            return operation.outcome === "ok" ? stepGet(state, operation) : state;
          case "put":
            return stepPut(state, operation, observed);
          case "delete":
            return stepDelete(state, operation, observed);
        }
      },
      identity: (state) => identity(state, observed),
      openClass: (operation) => openClass(operation, observed),
      leaves: (operation) => valueLeftBy(operation, observed),
      finds: (operation) => valueNeededBy(operation, observed),
      // A get is reported as read-only, although it changes the model's state if it reveals an unknown revision. This
      // is safe because the search takes its shortcut for read-only operations only if the state stays the same.
      isLook: (operation) =>
        operation.op === "get" || (operation.op === "delete" && operation.deleted === false),
      describeState: (state) => describeState(state, observed),
    };
  },
};

function collectObserved(operations: readonly KvOperation[]): Observed {
  const values = new Set<string>();
  let versionMax = 0;
  let createRevisions = false;
  let revisions = false;
  let removals = false;
  for (const operation of operations) {
    if (operation.outcome !== "ok") continue;
    if (operation.op === "get") {
      if (operation.value === null) continue;
      values.add(operation.value);
      versionMax = Math.max(versionMax, operation.version ?? 0);
      createRevisions ||= operation.createRevision !== null;
      revisions ||= operation.modRevision !== null || operation.createRevision !== null;
    } else {
      revisions ||= operation.revision !== null;
      if (operation.op === "delete") removals ||= operation.deleted === true;
    }
  }
  return { values, versionMax, createRevisions, revisions, removals };
}

/** Returns the state after the get, or undefined if its response is impossible. The other steps do the same. */
function stepGet(state: KvState, get: Get): KvState | undefined {
  if (get.value === null) {
    if (state.value === ANYTHING) return MISSING_KEY;
    return state.value === null ? state : undefined;
  }
  let settled = state.value === ANYTHING ? { ...state, value: get.value } : state;
  if (get.value !== settled.value) return undefined;
  if (get.version !== null && get.version !== settled.version) {
    if (settled.version !== null) return undefined;
    settled = { ...settled, version: get.version };
  }
  const modified = get.modRevision === null ? settled : settleModified(settled, get.modRevision);
  if (modified === undefined || get.createRevision === null) return modified;
  return settleCreated(modified, get.createRevision);
}

/** Fixes `modRevision` at the value that a get reported. Returns undefined if the state contradicts that value. */
function settleModified(state: KvState, revision: number): KvState | undefined {
  if (state.modRevision !== null) return state.modRevision === revision ? state : undefined;
  if (revision <= state.revisionFloor) return undefined;
  return {
    ...state,
    modRevision: revision,
    createRevision: state.isFirst === true ? revision : state.createRevision,
    // If this put may have created the key, the exclusive bound must allow `revision` itself.
    createdBefore: Math.min(state.createdBefore, state.isFirst === null ? revision + 1 : revision),
    revisionFloor: revision,
  };
}

/** Like `settleModified`, for `createRevision`. */
function settleCreated(state: KvState, revision: number): KvState | undefined {
  if (state.createRevision !== null) return state.createRevision === revision ? state : undefined;
  if (state.isFirst === true) return settleModified(state, revision);
  if (revision <= state.createdAfter || revision >= state.createdBefore) return undefined;
  // If the last put may have created the key, `modRevision` must still be able to settle at `revision`.
  const lowerBound = state.isFirst === null ? revision - 1 : revision;
  return { ...state, createRevision: revision, revisionFloor: Math.max(state.revisionFloor, lowerBound) };
}

function stepPut(state: KvState, put: Put, observed: Observed): KvState | undefined {
  const revision = put.outcome === "ok" ? put.revision : null;
  if (revision !== null && revision <= state.revisionFloor) return undefined;
  // The version stops growing just above the largest reported one, since no response can tell higher ones apart.
  const version = state.version === null ? null : Math.min(state.version, observed.versionMax) + 1;
  const revisionFloor = revision ?? state.revisionFloor;
  const afterPut = { ...MISSING_KEY, value: put.value, modRevision: revision, version, revisionFloor };
  return observed.createRevisions ? withCreation(afterPut, state) : afterPut;
}

/** Adds to the state after a put what is known about the key's creation, which depends on the state before it. */
function withCreation(afterPut: KvState, before: KvState): KvState {
  const revision = afterPut.modRevision;
  const { createRevision, createdAfter, createdBefore } = before;
  switch (before.value) {
    case null:
      // The key was missing, so this put creates it.
      return { ...afterPut, isFirst: true, createRevision: revision, createdAfter: before.revisionFloor };
    case ANYTHING: {
      // The key was created by this put or earlier.
      const bound = revision === null ? createdBefore : revision + 1;
      return { ...afterPut, isFirst: null, createdBefore: bound };
    }
    default: {
      // The key existed, so it was created before this put.
      const bound = Math.min(createdBefore, revision ?? Number.POSITIVE_INFINITY);
      return { ...afterPut, createRevision, createdAfter, createdBefore: bound };
    }
  }
}

function stepDelete(state: KvState, operation: Delete, observed: Observed): KvState | undefined {
  const { deleted, revision } = operation;
  const hasResponse = operation.outcome === "ok";
  // In an unknown state, the response determines whether the key existed.
  const exists = state.value === ANYTHING ? hasResponse && deleted === true : state.value !== null;
  let { revisionFloor } = state;
  if (hasResponse) {
    if (deleted !== null && deleted !== exists) return undefined;
    if (revision !== null && observed.revisions) {
      // A delete of a missing key creates no revision and reports the current one, so its revision may equal
      // `revisionFloor`. A delete of an existing key must report a larger revision.
      if (revision < revisionFloor || (exists && revision === revisionFloor)) return undefined;
      revisionFloor = revision;
    }
  }
  if (state.value === null && revisionFloor === state.revisionFloor) return state;
  return { ...MISSING_KEY, revisionFloor };
}

// The functions from here on, except `describeState`, let the search skip equivalent states and useless operations.

/** Returns a value that is equal for states that no response in this history can tell apart. */
function identity(state: KvState, observed: Observed): Identity {
  const { value } = state;
  const isSeen = typeof value !== "string" || observed.values.has(value);
  if (observed.versionMax === 0 && !observed.revisions) return isSeen ? value : UNSEEN;
  const facts: unknown[] = [state.modRevision, state.version, state.revisionFloor];
  if (observed.createRevisions) {
    facts.push(state.isFirst, state.createRevision);
    if (state.createRevision === null) facts.push(state.createdAfter, state.createdBefore);
  }
  if (value === null) return `missing ${facts.join()}`;
  if (value === ANYTHING) return `anything ${facts.join()}`;
  return isSeen ? `=${facts.join()}=${value}` : `unseen ${facts.join()}`;
}

/** Returns the value after a put or delete. UNSEEN stands for all values that no get has returned. */
function valueLeftBy(operation: KvOperation, observed: Observed): Identity {
  if (operation.op !== "put") return null;
  return observed.values.has(operation.value) ? operation.value : UNSEEN;
}

/** Returns the value that the operation needs the key to hold: ANYTHING if any may matter, undefined if none does. */
function valueNeededBy(operation: KvOperation, observed: Observed): Identity | undefined {
  switch (operation.op) {
    case "get":
      return operation.value;
    case "put":
      return showsEarlierPuts(observed) ? ANYTHING : undefined;
    case "delete": {
      const hasDetails = operation.deleted !== null || operation.revision !== null;
      return operation.outcome === "ok" && hasDetails ? ANYTHING : undefined;
    }
  }
}

/** Versions and create revisions depend on all puts since the key was created, and not only on the last. */
function showsEarlierPuts({ createRevisions, versionMax }: Observed): boolean {
  return versionMax > 0 || createRevisions;
}

/** Names the effect of an operation with an unknown outcome. Null means that the search can leave it out. */
function openClass(operation: KvOperation, observed: Observed): string | null {
  switch (operation.op) {
    case "get":
      return null;
    case "delete":
      return "delete";
    case "put":
      if (observed.values.has(operation.value)) return `put ${operation.value}`;
      // A put whose value was never read can usually be ignored. It matters only if responses report versions, create
      // revisions or whether a delete found the key.
      return showsEarlierPuts(observed) || observed.removals ? "put" : null;
  }
}

function describeState(state: KvState, observed: Observed): string {
  if (state.value === null) return "missing";
  if (state.value === ANYTHING) return "anything";
  const facts = [
    state.modRevision === null ? "" : `revision ${state.modRevision}`,
    state.version === null || state.version > observed.versionMax ? "" : `version ${state.version}`,
  ].filter((fact) => fact !== "");
  return JSON.stringify(state.value) + (facts.length === 0 ? "" : ` (${facts.join(", ")})`);
}
