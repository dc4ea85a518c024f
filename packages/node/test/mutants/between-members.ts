import { mutantsIn } from "@raftkv/kit";
import type { Mutant } from "@raftkv/kit";

const forwarder = mutantsIn("service/forward/forwarder.ts", "service/forward/forwarder");
const session = mutantsIn("service/forward/own-session.ts", "service/forward/forwarder");
const asking = mutantsIn("service/forward/forward-connection.ts", "service/service");
const answered = mutantsIn("service/forward/answered-writes.ts", "service/service");
const watchSet = mutantsIn("service/watch/watch-set.ts", "service/service");
const watermarks = mutantsIn("peer/watermarks.ts", "peer/watermarks");
const judge = mutantsIn("peer/judge.ts", "peer/judge");
const admission = mutantsIn("peer/peer-admission.ts", "peer/clones");
const standing = mutantsIn("peer/own-standing.ts", "peer/clones");
const pace = mutantsIn("group/raft-options.ts", "scheduling/quiet");
const checked = mutantsIn("data-dir/records/checked-json.ts", "data-dir/checked-record");

/** Errors in what members do for each other, and in what they know of each other. */
export const BETWEEN_MEMBERS: readonly Mutant[] = [
  mutantsIn("group/leadership/fitness.ts", "group/leadership/fitness")(
    "R36",
    "a leader hands over to a full disk",
    ["return FLAW.fullDisk;", "void 0;"],
  ),
  mutantsIn("peer/formation/successors.ts", "peer/strangers")("R30", "a stranger replaces a member", [
    "!isVouchedFor && !hasCalled",
    "!isVouchedFor && hasCalled",
  ]),
  mutantsIn("peer/own-standing.ts", "recovery/returning")("R38", "a copy is believed at any address", [
    "member?.peer !== address",
    "member === undefined",
  ]),
  mutantsIn("recovery/recover.ts", "recovery/returning")("R38", "a copy claims its cluster's place", [
    "= survey.isInPlace ?",
    "= survey.record ?",
  ]),
  mutantsIn("data-dir/drill.ts", "recovery/drill")("R40", "a drill writes to the backup", [
    "backupTo: _location, ",
    "",
  ]),
  judge("R41", "a clone with its member's settings passes", ["one.runId !== other.runId || ", ""]),
  judge("R41", "a clone is never told that it is one", ['? "refuseAsClone"', '? "refuse"']),
  judge("R41", "a clone that calls first is believed", ['? "defer"', '? "believe"']),
  mutantsIn("peer/judge.ts", "peer/old-machines")("R41", "an old machine displaces a member that has moved", [
    '"answerOnly" : "refuse"',
    '"answerOnly" : member.state === "elsewhere" ? "believe" : "refuse"',
  ]),
  admission("R41", "a node votes while a hello is deferred", ["this.#deferredHellos.size === 0 && ", ""]),
  standing("R41", "a restarted copy takes itself for the member", [
    '"member" : "clone"',
    '"member" : "member"',
  ]),
  standing("R41", "a power loss makes a member a copy", [
    'reason.cause === "clone"',
    "reason.cause !== null",
  ]),
  mutantsIn("peer/judge.ts", "peer/obedient-operator")("R41", "a copy stays out for good", [
    'welcomed: "member", ',
    "",
  ]),
  mutantsIn("peer/transport.ts", "peer/obedient-operator")("R41", "a copy hears Raft", [
    'this.#admission.standing.role !== "member" || ',
    "",
  ]),
  pace("R34", "a member's own pace is ignored", ["ms = Math.min(ms, quiet.msOf(member.id));", ""]),
  pace("R34", "a leader with a lease is quiet", [
    "(configuration.lease ?? null) === null",
    "configuration !== null",
  ]),
  pace("R34", "a quiet leader sleeps through an expiry", ["ms === 0 || quiet.hasWorkWithin(ms)", "ms === 0"]),
  mutantsIn("peer/link.ts", "scheduling/quiet")("R34", "a resting lane outlives its peer", [
    "this.lanes[other].redialIfResting()",
    "void this.lanes[other]",
  ]),
  mutantsIn("peer/lane.ts", "scheduling/quiet")("R34", "a lane in use rests", [
    "this.#unusedPeriods = 0;\n    // Write",
    "// Write",
  ]),
  mutantsIn("service/connection.ts", "service/forward/authors")(
    "F16",
    "a witness forwards a write without its client",
    ["this.#options.serving(), this.#label)", "this.#options.serving())"],
  ),
  mutantsIn("service/forward/forward-handler.ts", "service/forward/authors")(
    "F10",
    "a witness's client is logged before format 8",
    [
      "isLabelUnsupported ? { ...sentEnvelope, client: 0 } : sentEnvelope",
      "isLabelUnsupported ? { ...sentEnvelope } : sentEnvelope",
    ],
  ),
  forwarder("C1", "a forwarded write that expires under way is reported as not done", [
    "call.mayBeDone = changesSomething(call);\n      this.#toSend.push(call);",
    "this.#toSend.push(call);",
  ]),
  forwarder("C10", "a forwarded write gets a new number each time that it is sent", [
    "if (call.session !== this.#session.id) this.#session.add(call);",
    "this.#session.add(call);",
  ]),
  forwarder("C10", "a forwarded write that may be done begins again in a new session", [
    " || this.#hasLostSession(call)",
    "",
  ]),
  forwarder("C10", "a forwarded write that may be done is refused as not done", [
    "call.mayBeDone ? NO_ANSWER : refusal",
    "refusal",
  ]),
  session("C10", "a forwarded write is confirmed while it still waits", [
    " && this.#open.get(this.#answeredBelow) === undefined",
    "",
  ]),
  asking("C10", "the leader takes a forwarded write out of its session", [
    "number === 0 ? NO_SESSION",
    "number >= 0 ? NO_SESSION",
  ]),
  answered("C10", "a member shows its state before it has the forwarded write that it answered", [
    "if (index > this.#index) this.#index = index;",
    "",
  ]),
  watchSet("F6", "a set of lent watches is called synced while one is behind", [
    'if (state !== "live") return null;',
    'if (state === "ended") return null;',
  ]),
  watchSet("F6", "a set of lent watches is called synced in the middle of a batch", [
    "if (watches.isDelivering) return null;",
    "",
  ]),
  watermarks("R27", "a watermark counts entries that are not committed", [
    "Math.min(durableIndex, commitIndex)",
    "durableIndex",
  ]),
  watermarks("R27", "a watermark counts entries that are not synced", [
    "Math.min(durableIndex, commitIndex)",
    "commitIndex",
  ]),
  watermarks("R27", "a watermark counts entries that a snapshot is replacing", [
    "durableIndex > base.index",
    "durableIndex > 0",
  ]),
  watermarks("R27", "a watermark counts acknowledgements of what is not committed", [
    "Math.min(matchIndex, commitIndex)",
    "matchIndex",
  ]),
  watermarks("R27", "a watermark is held against the log as it was opened", [
    "status() ?? recovered",
    "recovered",
  ]),
  watermarks("R27", "a watermark's term is not looked at", [
    "if (currentTerm < term)",
    "if (currentTerm < 0)",
  ]),
  mutantsIn("scheduling/ticker.ts", "scheduling/ticker")(
    "R7",
    "the ticks that an idle follower slept through are dropped",
    ["take(nowMs + EARLY_MS, this.#plannedTicks)", "take(nowMs + EARLY_MS)"],
  ),
  checked("R25", "a checksum under a damaged name passes for none", [
    " || Object.values(fields).some(looksLikeChecksum)",
    "",
  ]),
  mutantsIn("net/tls/live-certificates.ts", "settings/tls/certificates")(
    "C9",
    "files that were not taken are looked at again only if one changes",
    ["this.#loadedFingerprint = null;", "this.#loadedFingerprint = fingerprint;"],
  ),
  mutantsIn("net/tls/trial-handshake.ts", "net/tls/renewals")(
    "C9",
    "a renewal is not tried as the certificate of a member that dials",
    [
      'certificateFault(accepted, "members") ??',
      'certificateFault(accepted, "members")?.match(/^none/)?.[0] ??',
    ],
  ),
  mutantsIn("group/healing/open-replica.ts", "group/snapshot/copies")(
    "S22",
    "a member that can heal gives up the marker of a damaged store",
    ["storeOptions, { mayHeal })", "storeOptions, { mayHeal: false })"],
  ),
  mutantsIn("group/group-parts.ts", "group/healing/short-disk")(
    "S12",
    "a healed member with room to spare waits for the deletion of its old store",
    ["replica.hasSpareSpace = () => space.hasSpare;", "void space;"],
  ),
];
