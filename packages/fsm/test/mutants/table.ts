import { mutant, mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";
import { FORMAT_6_MUTANTS } from "./format-6.js";
import { PAST_MUTANTS } from "./past.js";
import { USERS_MUTANTS } from "./users.js";

const ofRule = mutantsIn("quotas/quota-rule.ts", "quotas/sharing");
const ofCodec = mutantsIn("quotas/prefix-quotas-codec.ts", "quotas/sharing");
const ofQuotas = mutantsIn("quotas/prefix-quotas.ts", "quotas/sharing");

/** Each state machine rule has a mutant, except F6 (the node's). Mutants without a rule break command semantics. */
export const MUTANTS: readonly Mutant[] = [
  ...FORMAT_6_MUTANTS,
  ...USERS_MUTANTS,
  ...PAST_MUTANTS,
  ofRule("F19", "a job's metadata pays for a loop's step", [
    "net - (metadata - use.queueMetadata[limit])",
    "net",
  ]),
  ofRule("F19", "the errors of a backlog block its steps", ["net - metadata - overdraft", "net - overdraft"]),
  ofRule("F19", "any write may fill twice the quota", ["+ net > max;", "+ net > 2 * max;"]),
  ofRule("F19", "a larger successor is refused", ["if (this.#onlyReplaces(limit)) return false;", ""]),
  ofRule("F19", "an overdraft pays for a loop's keys", ["growth + repaid", "growth + 0 * repaid"]),
  ofRule("F19", "an overdraft blocks the next steps", ["- overdraft > 2", "> 2"]),
  ofRule("F19", "an overdraft covers any number of jobs", [
    "key.length - key.lastIndexOf",
    "0 * key.lastIndexOf",
  ]),
  ofRule("F19", "a large result blocks a last step", ["+ growth <= max", "+ net <= max"]),
  ofRule("F1", "log format 13 admits any successor", [">= OVERDRAFT_FORMAT", ">= OVERDRAFT_FORMAT - 1"]),
  ofCodec("F19", "a restart forgets the overdraft", [
    "overdraftBytes = reader",
    "overdraftBytes = 0 * reader",
  ]),
  ofCodec("F19", "a restart forgets the metadata", [
    "queueMetadata[limit] = reader.varint()",
    "queueMetadata[limit] = 0 * reader.varint()",
  ]),
  ofQuotas("F1", "the errors of log format 12 block a backlog", [
    "Math.max(0, quota[limit] - (",
    "0 * Math.max(0, quota[limit] - (",
  ]),
  ofQuotas("F19", "deleted data stays among the metadata", [
    "Math.min(quota[limit], ",
    "Math.min(Infinity, ",
  ]),
  ofQuotas("F1", "an entry of log formats 10 to 12 cannot be judged", [
    "new LegacyEffect(format)",
    "new (LegacyEffect.prototype as unknown as typeof LegacyEffect)(format)",
  ]),
  mutant("F1", "the first entries of a log replay under today's rules", "state/settings.ts", [
    "  logFormat: LOG_FORMAT_BASE,",
    "  logFormat: LOG_FORMAT_BASE + 13,",
  ]),
  ofQuotas("F1", "an entry of log format 12 is judged by today's rule", [
    "format >= STEPS_FORMAT",
    "format >= STEPS_FORMAT - 1",
  ]),
  mutant(
    "F1",
    "the floor that refuses a compaction is that of this replica's checkpoint",
    "state-machine.ts",
    [
      "const { compactionFloor } = this.#store;",
      "const compactionFloor = this.#store.checkpointed?.floor ?? 0;",
    ],
  ),
  mutant("F1", "what falls due at one time comes in no order", "state/due-queue.ts", [
    "(a.atMs === b.atMs && a.item.id < b.item.id)",
    "(a.atMs === b.atMs && a.item.id > b.item.id && a.item.dueMs > b.item.dueMs)",
  ]),
  mutant(
    "F1",
    "the order of several that stay is lost when those that are gone are cleared out",
    "state/due-queue.ts",
    ["for (const { item: liveItem } of liveNodes) this.add(liveItem);", "this.#heap = liveNodes;"],
  ),
  mutant("F1", "a restart counts the answers that are kept anew, from nothing", "state/sessions.ts", [
    "      this.#totalResultBytes += session.results.bytes;\n",
    "",
  ]),
  mutant("F1", "a restart goes back to the settings by default", "state/machine-state.ts", [
    "      this.settings = { ...DEFAULT_SETTINGS, ...readSettings(reader, logFormat) };",
    "      readSettings(reader, logFormat);",
  ]),
  mutant("F1", "what older members do not know carries a format that they do", "command/command-kinds.ts", [
    "hashCheck: { format: 2",
    "hashCheck: { format: 1",
  ]),
  mutant(
    "F1",
    "the state names the log's format also where older members must read it",
    "state/settings.ts",
    [" && settings[name] === LOG_FORMAT_BASE", " && settings[name] !== LOG_FORMAT_BASE"],
  ),
  mutant(
    "F4",
    "an entry of a version that is yet to come is taken for one that is damaged",
    "command/log-format.ts",
    ["if (format > known)", "if (format > known + 1_000)"],
  ),
  mutant("F1", "a lease takes any number of keys by puts", "apply/evaluate.ts", [
    "isFull && batch.peek(key)?.lease !== lease",
    "isFull && key.length < 0",
  ]),
  mutant("F1", "a key that is attached to a full lease cannot be put again", "apply/evaluate.ts", [
    "isFull && batch.peek(key)?.lease !== lease",
    "isFull",
  ]),
  mutant("F1", "a lease takes any number of keys by a transaction", "apply/txn.ts", [
    "    if (gain > 0 && leases",
    "    if (gain < 0 && leases",
  ]),
  mutant(
    "F1",
    "of several leases in a transaction one that has space lets a full one gain keys",
    "apply/txn.ts",
    ["<= leaseKeysMax) continue;", "<= leaseKeysMax) return null;"],
  ),
  mutant("F1", "keys that are taken off a lease count on", "state/leases.ts", [
    "    lease.keys += change;",
    "    lease.keys += Math.max(change, 0);",
  ]),
  mutant("F1", "a restart counts the keys of a lease anew, from nothing", "state/leases.ts", [
    "keys: reader.varint(), removed: false",
    "keys: 0 * reader.varint(), removed: false",
  ]),
  mutant("F1", "sessions span any number of answers that nobody confirms", "state/sessions.ts", [
    "    if (this.#totalSpan - results.span + span <= allResultsMax) return false;",
    "    if (allResultsMax > 0) return false;",
  ]),
  mutant("F3", "a number that was left out is refused when all span too much", "state/sessions.ts", [
    "    if (span <= results.span) return false;\n",
    "",
  ]),
  mutant("F1", "sessions have no share of what all may span", "state/sessions.ts", [
    "span > Math.max(1, Math.floor(allResultsMax / sessionsMax))",
    "span > 0",
  ]),
  mutant("F1", "a restart counts what sessions span anew, from nothing", "state/sessions.ts", [
    "      this.#totalSpan += session.results.span;\n",
    "",
  ]),
  mutant("F1", "what a session that is closed spans counts for ever", "state/sessions.ts", [
    "    this.#totalSpan -= session.results.span;\n",
    "",
  ]),
  mutant("C7", "the space of answers that were confirmed stays taken", "state/kept-results.ts", [
    "    if (this.#slots.length > SLOTS_KEPT && 4 * span < this.#slots.length) this.#resize(span);\n",
    "",
  ]),
  mutant("C5", "what changes before its turn is in the checkpoint as it is then", "state/items-sample.ts", [
    "    if (!this.#encodedEarly.has(item.serial)) this.#encodedEarly.set(item.serial, this.#encode(item));\n",
    "",
  ]),
  mutant(
    "C5",
    "what changes twice before its turn is in the checkpoint as it was in between",
    "state/items-sample.ts",
    ["    if (!this.#encodedEarly.has(item.serial)) this.#encodedEarly", "    this.#encodedEarly"],
  ),
  mutant("C5", "the checkpoint has a session that is closed meanwhile as it was last", "state/sessions.ts", [
    "    this.#samples.changing(session);\n    session.dueMs",
    "    session.dueMs",
  ]),
  mutant("C5", "the metadata is encoded in one turn", "state/items-sample.ts", [
    "bytes < sliceBytes;",
    "bytes < sliceBytes + Number.MAX_SAFE_INTEGER;",
  ]),
  mutant("C5", "a range delete in a transaction reads each value", "apply/txn.ts", [
    "wantPrevious ? this.view.get(key) : this.view.peek(key)",
    "this.view.get(key)",
  ]),
  mutant("C5", "a transaction that has written in a large range counts it in one turn", "apply/txn.ts", [
    "      if (loadedKeys !== undefined) yield;\n      // Values may",
    "      // Values may",
  ]),
  mutant("F2", "a no-op does not move the applied index", "state-machine.ts", [
    "          this.#beginEntry(batch, entry);\n          results.push(null);",
    "          results.push(null);",
  ]),
  mutant("F2", "a command of a session that is gone does not move the applied index", "state-machine.ts", [
    "    this.#beginEntry(batch, entry);\n    state.advance(reader.stampMs, revision);\n    if (reader.session === 0) return",
    "    if (reader.session === 0 || state.sessions.find(reader.session) !== null) this.#beginEntry(batch, entry);\n    state.advance(reader.stampMs, revision);\n    if (reader.session === 0) return",
  ]),
  mutant("F3", "a number below one that was seen is taken for carried out", "state/sessions.ts", [
    "    if (recordedResult !== null) return recordedResult;\n",
    '    if (recordedResult !== null) return recordedResult;\n    if (results.has(number + 1)) return refused("OUTCOME_UNKNOWN", { number, answeredBelow });\n',
  ]),
  mutant("F3", "no answer is recorded", "state/sessions.ts", [
    "      results.set(number, result, bytes);\n",
    "",
  ]),
  mutant("F3", "a refusal is not recorded", "state/sessions.ts", [
    '(result.kind === "refused" && NOT_RECORDED.has(result.code))',
    'result.kind === "refused"',
  ]),
  mutant("F3", "a refusal that passes is recorded for good", "state/sessions.ts", [
    '"SESSION_EXPIRED", "OVERLOADED"]);',
    '"SESSION_EXPIRED"]);',
  ]),
  mutant(
    "F3",
    "an answer that is too large leaves no trace, and a retry is carried out",
    "state/sessions.ts",
    ['      results.set(number, { kind: "notKept", revision }, 0);\n', ""],
  ),
  mutant("F3", "answers that the client has are never forgotten", "state/sessions.ts", [
    "    if (answeredBelow <= results.answeredBelow) return;",
    "    if (answeredBelow >= 0) return;",
  ]),
  mutant("F3", "what was forgotten is carried out again", "state/sessions.ts", [
    '    if (number < answeredBelow) return refused("OUTCOME_UNKNOWN", { number, answeredBelow });\n',
    "",
  ]),
  mutant("F3", "an old copy takes back which answers the client has", "state/sessions.ts", [
    "Math.max(results.answeredBelow, envelope.answeredBelow)",
    "envelope.answeredBelow",
  ]),
  mutant("F3", "a batch overtakes its predecessor", "state/sessions.ts", [
    "if (predecessor >= answeredBelow && !results.has(predecessor)) {",
    "if (predecessor > number) {",
  ]),
  mutant("F3", "a batch is carried out behind one that failed", "state/sessions.ts", [
    "    if (predecessor === 0 || predecessor < answeredBelow) return null;",
    "    if (predecessor >= 0) return null;",
  ]),
  mutant(
    "F3",
    "a batch is refused behind one that failed, and a late copy of it is not",
    "state/sessions.ts",
    ['"SESSION_EXPIRED", "OVERLOADED"]);', '"SESSION_EXPIRED", "OVERLOADED", "PREDECESSOR_FAILED"]);'],
  ),
  mutant(
    "F3",
    "of several chains in a session a batch goes by the last answer, not by its predecessor's",
    "state/sessions.ts",
    ["session.results.get(predecessor)", "session.results.get(session.results.end - 1)"],
  ),
  mutant(
    "F3",
    "of several chains in a session one lets a batch of another overtake its predecessor",
    "state/sessions.ts",
    ["!results.has(predecessor)", "predecessor >= results.end"],
  ),
  mutant("F3", "a command of a session that has expired is carried out", "state/sessions.ts", [
    '    if (session === null) return refused("SESSION_EXPIRED", { session: envelope.session });\n',
    "    if (session === null) return null;\n",
  ]),
  mutant("F3", "a session that is in use expires", "state/sessions.ts", [
    "    session.dueMs = logTimeMs + session.ttlMs;\n    const",
    "    const",
  ]),
  mutant("F3", "the answers of a session that is closed count for ever", "state/sessions.ts", [
    "    this.#totalResultBytes -= session.results.bytes;\n",
    "",
  ]),
  mutant(
    "F1",
    "of several sessions one that is closed gives back the space of all their answers",
    "state/sessions.ts",
    ["this.#totalResultBytes -= session.results.bytes;", "this.#totalResultBytes = 0;"],
  ),
  mutant("F3", "sessions are not in the checkpoint", "state/machine-state.ts", [
    "this.sessions.slices(sliceBytes)",
    "new Sessions().slices(sliceBytes)",
  ]),
  mutant("F3", "the answers are not in the checkpoint", "state/kept-results.ts", [
    "    writer.varint(this.#answeredBelow);\n",
    "    writer.varint(this.#answeredBelow);\n    writer.varint(0);\n    if (this.#end > 0) return;\n",
  ]),
  mutant("F3", "the clock entry ends no session", "apply/evaluate.ts", [
    "  for (const session of sessions) state.sessions.close(session);\n",
    "",
  ]),
  mutant("F4", "an entry that cannot be carried out is skipped", "state-machine.ts", [
    "      this.#store.fail(error);\n      throw error;",
    "      results.push(null);",
  ]),
  mutant("F4", "the store goes on after an exception in apply", "state-machine.ts", [
    "      this.#store.fail(error);\n",
    "",
  ]),
  mutant("F5", "log time is a wall clock", "state/machine-state.ts", [
    "this.logTimeMs = stampMs;",
    "this.logTimeMs = Date.now();",
  ]),
  mutant("F5", "log time goes back", "state/machine-state.ts", [
    "if (stampMs <= this.logTimeMs) return;",
    "if (stampMs === this.logTimeMs) return;",
  ]),
  mutant("F5", "log time is not in the checkpoint", "state/machine-state.ts", [
    "writer.varint(this.logTimeMs)",
    "writer.varint(0)",
  ]),
  mutant("F5", "a new term renews nothing", "state-machine.ts", [
    "    this.#state.beginTerm(batch.revision);\n",
    "",
  ]),
  mutant("F5", "a new term renews no session", "state/machine-state.ts", [
    "    this.sessions.renewAll(this.logTimeMs);\n",
    "",
  ]),
  mutant("F5", "a restart renews leases and sessions", "state-machine.ts", [
    "    this.#appliedTerm = store.applied.term;",
    "    this.#appliedTerm = 0;",
  ]),
  mutant("F5", "leases expire with any entry", "state-machine.ts", [
    "    if (reader.session === 0) return this.#evaluate",
    "    for (const id of state.leases.due(state.logTimeMs, 9)) state.leases.remove(id);\n    if (reader.session === 0) return this.#evaluate",
  ]),
  mutant("F5", "what the first entry of a term renews ends with it", "apply/decision.ts", [
    ".filter((id) => state.leases.isDue(id, logTimeMs, renewedMs))",
    "",
  ]),
  mutant("F5", "a keep-alive keeps nothing alive", "state/leases.ts", [
    "    lease.dueMs = Math.max(lease.dueMs, logTimeMs + lease.ttlMs);\n    return",
    "    return",
  ]),
  mutant("F5", "a lease with more keys than go in one entry never ends", "apply/loading.ts", [
    "if (count > leaseExpiryKeysMax && this.leases.size > 0) return;",
    "if (count > leaseExpiryKeysMax) return;",
  ]),
  mutant("F5", "one entry ends leases with however many keys", "apply/loading.ts", [
    "if (count > leaseExpiryKeysMax && this.leases.size > 0) return;",
    "if (count < 0) return;",
  ]),
  mutant("F5", "the keys of a lease outlive it", "apply/decision.ts", [
    "changes: deletions(batch, keys), conclude: () => expire(",
    "changes: [].values(), conclude: () => expire(",
  ]),
  mutant(
    "F5",
    "of several leases that end together the first alone takes its keys along",
    "apply/decision.ts",
    ["leases.flatMap(", "leases.slice(0, 1).flatMap("],
  ),
  mutant(
    "F5",
    "of several dozen leases that end together the later ones leave their keys",
    "apply/loading.ts",
    ["loaded[at] ?? []", "loaded[from + at] ?? []"],
  ),
  mutant("F5", "the leader's log time goes back", "time/log-clock.ts", [
    "Math.max(this.#lastMs, base.logTimeMs + elapsedMs)",
    "base.logTimeMs + elapsedMs",
  ]),
  mutant("F5", "log time that is not in the log outlives a leadership", "time/log-clock.ts", [
    "    this.#lastMs = 0;\n",
    "",
  ]),
  mutant("F5", "the leader's log time runs on while it does not lead", "time/log-clock.ts", [
    "    this.#base = null;\n",
    "",
  ]),
  mutant("S5", "a transaction that is refused leaves its writes", "apply/txn.ts", [
    '  if ("kind" in outcome) return outcome;\n  plan.view.commit(batch);',
    '  plan.view.commit(batch);\n  if ("kind" in outcome) return outcome;',
  ]),
  mutant("–", "a transaction does not see its own writes", "apply/txn-view.ts", [
    "keyWrites === undefined ? this.#before.get(key) : this.#afterWrites(keyWrites)",
    "keyWrites === undefined || keyWrites.puts > 0 ? this.#before.get(key) : this.#afterWrites(keyWrites)",
  ]),
  mutant(
    "–",
    "of several large ranges that a transaction deletes it sees the last alone as gone",
    "apply/txn-view.ts",
    ["this.#emptiedRanges.some(", "this.#emptiedRanges.slice(-1).some("],
  ),
  mutant("–", "a compare over a range holds when it does for one key", "apply/loading.ts", [
    "if (!compareHolds(compare, entry)) return false;",
    "if (compareHolds(compare, entry)) return true;",
  ]),
  mutant("–", "a change of the catalog overwrites one that came before it", "state/catalog-change.ts", [
    "if (change.expectedVersion !== version)",
    "if (change.expectedVersion > version)",
  ]),
  mutant("–", "the route of a key is not looked at", "state/machine-state.ts", [
    "    this.#catalog = catalog;\n    this.#ownsAllKeys = ownsAllKeys(catalog, this.#groupId);\n",
    "    this.#catalog = catalog;\n",
  ]),
  {
    rule: "F3",
    says: "a batch is applied although its predecessor has not arrived",
    file: "state/sessions.ts",
    original: "if (predecessor >= answeredBelow && !results.has(predecessor)) {",
    replacement: "if (predecessor > answeredBelow && !results.has(predecessor)) {",
    tests: ["sessions"],
  },
];
