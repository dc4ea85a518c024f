import { ProtocolError, byLoad } from "@raftkv/protocol";
import { encodeVitalsMessage } from "@raftkv/protocol/peer";
import type { VitalsMessage } from "@raftkv/protocol/peer";
import type { ClientLoad, ClientLoads } from "@raftkv/protocol";
import { clearTimeout, setTimeout } from "@raftkv/base/timers";
import { InvariantViolation, serverId } from "raft-ts";
import type { ServerId } from "raft-ts";
import type { Authority } from "../../auth/authority.js";
import { BOUNDS_MS } from "../../base/duration-histogram.js";
import type { DiskSpace } from "../../data-dir/disks/disk-space.js";
import type { MemberRecord } from "../../data-dir/records/node-record.js";
import type { Group } from "../../group/group.js";
import { FIRST_GROUP } from "../../group/open-group.js";
import type { Serving } from "../../group/serving.js";
import { errorOf } from "../../group/time/clock-readings.js";
import type { Logger } from "../../log-lines/logger.js";
import type { Formation } from "../../peer/formation/formation.js";
import type { PeerTransport } from "../../peer/transport.js";
import type { HoldersReport } from "../holders/report.js";
import { forAnybody } from "../status.js";
import type { NodeStatus } from "../status.js";
import type { Activity } from "./activity.js";
import type { LoadLedger } from "./load-ledger.js";
import type { MemberVitals, Vitals } from "./vitals.js";

/** How long to wait for a member's response. */
const ANSWER_TIMEOUT_MS = 400;
/** A late report may decide a removal, so a distant or busy member gets a second poll of this length. */
const REMOVAL_TIMEOUT_MS = 2_000;

/** `wallMs` is the member's wall clock, and `nowMs` the clock of its samples and marks. */
type Report = Vitals & { readonly wallMs: number; readonly nowMs: number };

export interface VitalsExchangeOptions {
  readonly activity: Activity;
  readonly authority: Authority;
  readonly formation: Formation;
  readonly holders: () => HoldersReport;
  readonly ledger: LoadLedger;
  readonly logger: Logger;
  readonly peers: Pick<PeerTransport, "accepted" | "reaches" | "send" | "whyUnreachable">;
  readonly space: Pick<DiskSpace, "hasSpare">;
  readonly clientCertificateEndMs: () => number | null;
  readonly group: () => Group | null;
  readonly serving: () => Serving | null;
  readonly whyNot: () => string;
  readonly status: (hash: false) => Promise<NodeStatus>;
  readonly onFailed: (error: unknown) => void;
}

/**
 * Asks the other members for their vitals (a member's report on its status and recent load), and answers their
 * requests. Neither needs a leader or a majority. The messages use the peer connection named "snapshot", where they
 * delay neither heartbeats nor entries.
 */
export class VitalsExchange {
  readonly #options: VitalsExchangeOptions;
  /** The callbacks of the unanswered requests, by request number (`poll`). */
  readonly #pendingPolls = new Map<number, (json: string) => void>();
  /** The numbers start at the wall clock, so that a response to this node's previous process matches no request. */
  #lastPoll = Math.max(0, Math.floor(Date.now()));

  constructor(options: VitalsExchangeOptions) {
    this.#options = options;
  }

  /** Returns every member's vitals, this node's first, with the activity of the last `seconds`. */
  gather(seconds: number, timeoutMs = ANSWER_TIMEOUT_MS): Promise<MemberVitals[]> {
    const { members, record } = this.#options.formation;
    const others = members.filter(({ name }) => name !== record.name);
    const wholeSeconds = Math.min(Math.max(0, Math.ceil(seconds) || 0), Number.MAX_SAFE_INTEGER);
    const askedMs = Date.now();
    return Promise.all([
      this.#ownReport(wholeSeconds).then((report) => this.#toMemberVitals(record.name, report, askedMs)),
      ...others.map((member) => this.#ask(member, wholeSeconds, timeoutMs)),
    ]);
  }

  /** Returns the applied index of each member that answers, and has a store that is intact and verified. */
  async intactStores(): Promise<number[]> {
    const statuses = statusesOf(await this.gather(0));
    return statuses.filter(hasVerifiedStore).map(({ appliedIndex }) => appliedIndex);
  }

  /** Returns a member that needs a snapshot for which `name` may hold the last intact store, or null (S12). */
  async dependentOf(name: string): Promise<string | null> {
    const receiversNow = (): string[] => this.#options.group()?.members.snapshotReceivers() ?? [];
    const receivers = receiversNow();
    const baseIndex = this.#options.group()?.status.base.index ?? 0;
    const stays = (member: { readonly name: string }): boolean => member.name !== name;
    const hasSpareStore = (all: readonly MemberVitals[]): boolean => {
      const staying = statusesOf(all).filter(stays);
      const spare = staying.filter((one) => !receivers.includes(one.name) && hasVerifiedStore(one));
      // One more store is needed while a snapshot has yet to show whether its sender is intact (S22).
      const isOneInDoubt = receivers.length > 0 || staying.some(({ unverified }) => unverified);
      return spare.length > Number(isOneInDoubt && !receivers.includes(name));
    };
    let answers = await this.gather(0);
    if (!hasSpareStore(answers) && answers.filter(stays).some(({ state }) => state === "late")) {
      const later = (await this.gather(0, REMOVAL_TIMEOUT_MS)).filter(({ state }) => state === "answered");
      // A member that has fallen silent keeps its first answer, which may have reported a healing.
      answers = answers.map((first) => later.find((second) => second.name === first.name) ?? first);
    }
    // A snapshot may have begun or ended during the polls.
    receivers.push(...receiversNow());
    const statuses = statusesOf(answers);
    // Members behind the log's start count too, because a new leader learns of them only from a refused append.
    for (const one of statuses) if (!one.witness && one.lastIndex < baseIndex) receivers.push(one.name);
    const own = statuses.find((status) => status.name === name);
    if (hasSpareStore(answers) || (own !== undefined && !hasVerifiedStore({ ...own, unverified: false })))
      return null;
    const needy = statuses.filter(({ healing, unverified }) => healing || unverified).map((one) => one.name);
    return [...needy, ...receivers].find((other) => other !== name) ?? null;
  }

  /** Collects the per-client load from all members, and names the members that did not supply theirs. */
  async clients(): Promise<ClientLoads> {
    const answers = await this.#askAll("clientsRequest", this.#options.ledger.list(), parseClients);
    const missing = answers.flatMap(({ answer, name }) => (answer === null ? name : []));
    return { clients: answers.flatMap(({ answer }) => answer ?? []).sort(byLoad), missing: missing.sort() };
  }

  /** Asks every member who holds what. The answer is null if the member is late. */
  holders(): Promise<{ readonly name: string; readonly answer: HoldersReport | null }[]> {
    return this.#askAll("holdersRequest", this.#options.holders(), parseHolders);
  }

  #askAll<Answer>(kind: "clientsRequest" | "holdersRequest", own: Answer, parse: (json: string) => Answer) {
    const { formation, peers } = this.#options;
    const answers = formation.members.map(async ({ name, serverId: id }) => {
      if (name === formation.record.name) return { name, answer: own };
      const canBeAsked = id !== null && peers.reaches(serverId(id));
      return { name, answer: canBeAsked ? await this.#poll(serverId(id), { kind }, parse) : null };
    });
    return Promise.all(answers);
  }

  /** @throws if a response is malformed. The caller closes the connection (C6). */
  received(from: ServerId, message: VitalsMessage): void {
    const { group, poll } = message;
    const { holders, ledger, logger, onFailed, peers } = this.#options;
    if (message.kind === "vitalsResponse") {
      this.#pendingPolls.get(poll)?.(message.json);
      return;
    }
    // All kinds of request are answered with a "vitalsResponse".
    const answer: Promise<unknown> =
      message.kind === "vitalsRequest"
        ? this.#ownReport(message.seconds)
        : Promise.resolve(message.kind === "clientsRequest" ? ledger.list() : holders());
    answer
      .then((report) => JSON.stringify(report))
      .then((json) =>
        peers.send(from, "snapshot", encodeVitalsMessage({ kind: "vitalsResponse", group, poll, json })),
      )
      // A report can fail for a passing reason, such as a lack of file descriptors. The member then appears late.
      .catch((error: unknown) => {
        if (error instanceof InvariantViolation) onFailed(error);
        else logger.warn({ err: error }, "this node could not report its vitals to another member");
      });
  }

  async #ask(
    { name, serverId: id }: MemberRecord,
    seconds: number,
    timeoutMs?: number,
  ): Promise<MemberVitals> {
    const { peers } = this.#options;
    if (id === null || !peers.reaches(serverId(id)))
      return { name, state: "unreachable", reason: peers.whyUnreachable(name) };
    const askedMs = Date.now();
    const report = await this.#poll(serverId(id), { kind: "vitalsRequest", seconds }, parseReport, timeoutMs);
    return report === null ? { name, state: "late" } : this.#toMemberVitals(name, report, askedMs);
  }

  /** Resolves with null if the member is late. */
  async #poll<Answer>(
    member: ServerId,
    question:
      | { readonly kind: "vitalsRequest"; readonly seconds: number }
      | { readonly kind: "clientsRequest" | "holdersRequest" },
    parse: (json: string) => Answer,
    timeoutMs = ANSWER_TIMEOUT_MS,
  ): Promise<Answer | null> {
    const poll = (this.#lastPoll += 1);
    const answer = await new Promise<Answer | null>((resolve) => {
      const timer = setTimeout(() => resolve(null), timeoutMs);
      this.#pendingPolls.set(poll, (json) => {
        resolve(parse(json));
        clearTimeout(timer);
      });
      this.#options.peers.send(
        member,
        "snapshot",
        encodeVitalsMessage({ ...question, group: FIRST_GROUP, poll }),
      );
    });
    this.#pendingPolls.delete(poll);
    return answer;
  }

  /** Builds a member's entry from its report, with the times of its activity converted to this node's clock. */
  #toMemberVitals(name: string, { nowMs, wallMs, ...vitals }: Report, askedMs: number): MemberVitals {
    const { authority } = this.#options;
    // The member read its clocks at some time between the request and now, which gives a range of possible offsets.
    // `errorOf` returns the offset in that range that is nearest to 0, so only a certain difference is corrected.
    const aheadMs = (readMs: number): number =>
      errorOf({ lowMs: readMs - Date.now(), highMs: readMs - askedMs }, 0);
    const shiftSeconds = Math.round(aheadMs(nowMs) / 1000);
    const onOwnClock = <Dated extends { readonly second: number }>(list: readonly Dated[]) =>
      shiftSeconds === 0 ? list : list.map((dated) => ({ ...dated, second: dated.second - shiftSeconds }));
    return {
      name,
      state: "answered",
      clockAheadMs: aheadMs(wallMs),
      vitals: {
        ...vitals,
        // A member that lags may not know yet that authentication is on (A3).
        status: forAnybody(vitals.status, authority),
        whyNotServing: vitals.whyNotServing && authority.forAnybody(vitals.whyNotServing),
        samples: onOwnClock(vitals.samples),
        marks: onOwnClock(vitals.marks),
      },
    };
  }

  async #ownReport(seconds: number): Promise<Report> {
    const { activity, clientCertificateEndMs, group, peers, serving, space, status, whyNot } = this.#options;
    // Somebody is watching, so the next measurement of the history's size is brought forward.
    group()?.history.hurry();
    return {
      status: await status(false),
      whyNotServing: serving() === null || serving()?.calls === "later" ? whyNot() : null,
      members: group()?.members.list() ?? [],
      memoryBytes: process.memoryUsage.rss(),
      logBytes: serving()?.log.stats().bytes ?? null,
      isDiskLow: !space.hasSpare,
      certificatesEndMs: { client: clientCertificateEndMs(), peer: peers.accepted.certificateExpiresAtMs },
      boundsMs: BOUNDS_MS,
      ...activity.recent(seconds),
      wallMs: Date.now(),
      nowMs: activity.nowMs,
    };
  }
}

/** Checks only the outline, because the sender is a member, and a later version may add fields. */
function parseReport(json: string): Report {
  const report = JSON.parse(json) as Partial<Report> | null;
  const { boundsMs, marks, members, nowMs, samples, status, wallMs } = report ?? {};
  const hasLists = [boundsMs, marks, members, samples].every((list) => Array.isArray(list));
  if (hasLists && typeof status?.name === "string" && typeof nowMs === "number" && typeof wallMs === "number")
    return report as Report;
  throw new ProtocolError("a member's vitals lack a field");
}

function parseClients(json: string): ClientLoad[] {
  const list: unknown = JSON.parse(json);
  if (Array.isArray(list) && !list.includes(null)) return list as ClientLoad[];
  throw new ProtocolError("a member's clients are no list");
}

function parseHolders(json: string): HoldersReport | null {
  const report = JSON.parse(json) as Partial<HoldersReport> | null;
  return Array.isArray(report?.holders) && Array.isArray(report.nearLimits)
    ? (report as HoldersReport)
    : null;
}

function statusesOf(answers: readonly MemberVitals[]): Vitals["status"][] {
  return answers.flatMap((answer) => (answer.state === "answered" ? answer.vitals.status : []));
}

function hasVerifiedStore({
  appliedIndex,
  failure,
  healing,
  unverified,
  witness,
}: Vitals["status"]): boolean {
  return appliedIndex > 0 && !(witness || healing || failure || unverified);
}
