// This node's standing among the members, and what it does when they tell it that it must not take part (R27, R38, R41).
//
// A node that was started from a copy of a running member's disk learns that from a refusal. It has one of three roles:
// - A "member" takes part in Raft.
// - A "clone" was told that it is one, and dials nobody.
// - A "calledClone" is a clone that a member has dialled. It asks all members whether it may be the member again.
import { randomBytes } from "node:crypto";
import { simulator } from "@raftkv/base";
import { cloneAdvice, forgetClone, readClone, saveClone } from "../data-dir/records/clone-file.js";
import { StaleDiskError } from "../data-dir/stale-disk.js";
import { RecoveredError, saveRecovered } from "../data-dir/records/recovered-file.js";
import { formatHostPort } from "../settings/host-port.js";
import { foreignWarning } from "./formation/foreign-members.js";
import type { PeerRefusal } from "./formation/peer-refusals.js";
import { nextRole } from "./judge.js";
import type { Role, RoleEvent } from "./judge.js";
import type { Link } from "./link.js";
import { RUN_ID_DIGITS } from "./pings.js";
import type { Reason } from "./reason.js";
import type { TransportOptions } from "./transport-options.js";

export interface OwnStandingOptions extends TransportOptions {
  readonly links: ReadonlyMap<string, Link>;
  readonly onRoleChanged: () => void;
}

export class OwnStanding {
  /** It identifies this process. A known clone keeps its id across restarts. */
  readonly runId: string;
  readonly #options: OwnStandingOptions;
  readonly #cloneAdvice: string;
  #role: Role;

  constructor(options: OwnStandingOptions) {
    this.#options = options;
    const { options: settings } = options;
    const { advertisePeer, dataDir, name } = settings;
    const cloneRunId = readClone(dataDir, options.formation.record);
    this.runId = cloneRunId ?? randomBytes(RUN_ID_DIGITS / 2).toString("hex");
    this.#role = cloneRunId === null ? "member" : "clone";
    this.#cloneAdvice = cloneAdvice(dataDir, name, formatHostPort(advertisePeer));
  }

  get role(): Role {
    return this.#role;
  }

  get whyClone(): string | null {
    return this.#role === "member" ? null : this.#cloneAdvice;
  }

  /** Acts on the refusal that a member has given at `address`. */
  onRefused({ address: recorded, name }: Link, reason: Reason, address: string): void {
    if (reason.code === "RECOVERED") this.#stopIfRecovered(name, address, reason.otherClusterId);
    this.#options.formation.refusals.refusedBy(name, reason);
    this.reportOtherCluster(name, recorded, reason.otherClusterId);
    if (reason.code === "REMOVED") this.#options.onRemoved();
    if (reason.cause === "clone" && address === recorded) this.changeRole("toldClone");
  }

  /** Reports a node that runs in another cluster than this one (R33). */
  reportOtherCluster(name: string, peer: string, clusterId: string | null): void {
    const { formation, logger } = this.#options;
    if (!formation.formed || clusterId === null || clusterId === formation.record.clusterId) return;
    const member = { name, peer, clusterId };
    const isReplaced = formation.record.replaces?.includes(clusterId) === true;
    if (formation.foreign.met(member, isReplaced)) logger.error(member, foreignWarning([member]) ?? "");
  }

  /** Advances this node's role, and records on disk when it becomes a clone or ceases to be one. */
  changeRole(event: RoleEvent): void {
    const { formation, logger, onCloneChanged, onFailed, onRoleChanged, options } = this.#options;
    const before = this.#role;
    this.#role = nextRole(before, event);
    if (this.#role === before) return;
    onRoleChanged();
    const staysClone = before !== "member" && this.#role !== "member";
    if (staysClone) return;
    logger.warn(this.whyClone ?? `the members now count this ${options.name}, so it is no longer a copy`);
    simulator?.runs.copyChanged(this.whyClone !== null);
    onCloneChanged?.();
    try {
      if (this.#role === "member") forgetClone(options.dataDir);
      else saveClone(options.dataDir, formation.record, this.runId);
    } catch (error) {
      onFailed(error);
    }
  }

  /** Lets a clone be the member again once all members were tried, one has admitted it, and none prefers another incarnation. */
  checkWelcome(): void {
    const all = [...this.#options.links.values()].map(({ lanes }) => lanes.control);
    const isWelcomed = all.some(({ up }) => up) && !all.some((one) => one.isUntried || one.prefersOther);
    if (isWelcomed) this.changeRole("welcomed");
  }

  /** Records on disk that this node has lost data, stops it, and returns the refusal for the peer that has proven it. */
  stopAsStale(lostData: string): PeerRefusal {
    const { formation, onFailed, options } = this.#options;
    try {
      formation.foundOlder(lostData);
    } finally {
      onFailed(new StaleDiskError(options.dataDir, formation.record, lostData));
    }
    const message = `the data directory of ${options.name} is an older copy: ${lostData}`;
    return { code: "OLDER_COPY", message };
  }

  /** Stops this node if a recovery has replaced its cluster. Only a member at its committed address is believed (R38). */
  #stopIfRecovered(name: string, address: string, clusterId: string | null): void {
    const { formation, onFailed, options } = this.#options;
    const member = formation.record.members.find((one) => one.name === name);
    if (clusterId === null || member?.peer !== address || member.serverId === null) return;
    try {
      saveRecovered(options.dataDir, formation.record, clusterId);
    } finally {
      onFailed(new RecoveredError(options, clusterId));
    }
  }
}
