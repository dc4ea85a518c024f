import type { QuotaChange, QuotaFigures, QuotaStatus } from "@raftkv/protocol/quotas";
import { MEMBER_USER } from "../auth/users.js";
import type { Users } from "../auth/users.js";
import { readName, writeName } from "../auth/users-change.js";
import type { ByteReader } from "../bytes/byte-reader.js";
import { nameOf } from "../bytes/bytes.js";
import { QUOTAS_FORMAT } from "../command/log-format.js";
import { refused } from "../command/result.js";
import type { CommandResult, Refused } from "../command/result.js";
import type { Authors, ClientRef } from "../history/authors.js";
import type { Settings } from "../state/settings.js";
import { DEFAULT_STREAMS_MAX } from "../state/settings.js";
import { encodePiece } from "../state/metadata.js";
import { clientHolder, userHolder } from "./holdings.js";
import type { Holder, HoldingsView } from "./holdings.js";
import type { Owners } from "./owners.js";
import { PrefixQuotas } from "./prefix-quotas.js";
import { changedLimits, overQuota, readLimits, writeLimits } from "./quota-limits.js";

export type HeldKind = "leases" | "streams" | "sessions";

interface SharedState extends Record<HeldKind, { readonly size: number; readonly owners: Owners }> {
  readonly authors: Authors;
  readonly settings: Settings;
  readonly users: Users;
}

export interface Held {
  /** It includes those that have no owner. */
  readonly total: number;
  readonly limit: number;
  readonly holdings: HoldingsView;
}

/** The read-only view for code outside the state machine. */
export type SharingView = Pick<Sharing, "held" | "hasUserQuotas" | "leaseOwners" | "quotaOf" | "quotas">;

/** Decides who may take one more lease, stream or session (F18), and keeps the quotas. */
export class Sharing {
  readonly prefixes = new PrefixQuotas(() => this.#state.settings.logFormat);
  /** The envelope of the entry that is being applied. */
  sender: { readonly user: number; readonly client: ClientRef } = { user: 0, client: 0 };
  readonly #state: SharedState;
  /** By the user's stored name. A quota ends with its user. */
  readonly #userQuotas = new Map<string, QuotaFigures>();

  constructor(state: SharedState) {
    this.#state = state;
  }

  get hasUserQuotas(): boolean {
    return this.#userQuotas.size > 0;
  }

  /** Returns the limits of the user with this number. A change replaces the object. */
  quotaOf(user: number): QuotaFigures | null {
    const name = this.#state.users.numbered(user)?.name;
    return name === undefined ? null : (this.#userQuotas.get(name) ?? null);
  }

  /** Lists the users' quotas and then the prefixes', each in the order in which they were first set. */
  quotas(): QuotaStatus[] {
    const ofUsers = Array.from(this.#userQuotas, ([name, limits]): QuotaStatus => {
      const count = (kind: HeldKind): number => this.held(kind).holdings.of(userHolder(name));
      return {
        scope: "user",
        name,
        limits,
        used: { leases: count("leases"), streams: count("streams") },
        isCounted: true,
      };
    });
    return [...ofUsers, ...this.prefixes.list()];
  }

  held(kind: HeldKind): Held {
    const { settings, [kind]: things } = this.#state;
    const limit = settings[`${kind}Max`] ?? DEFAULT_STREAMS_MAX;
    return { total: things.size, limit, holdings: things.owners.holdings };
  }

  leaseOwners(): ReadonlyMap<number, Holder> {
    return this.#state.leases.owners.all();
  }

  /** The owner of what the current entry creates. There is none in the older log formats (F1). */
  get holder(): Holder | null {
    const { authors, settings, users } = this.#state;
    const { client, user } = this.sender;
    if (settings.logFormat < QUOTAS_FORMAT) return null;
    const name = users.numbered(user)?.name;
    if (name !== undefined) return userHolder(name);
    const label = typeof client === "string" ? client : authors.labelOf(client);
    return label === null ? null : clientHolder(label);
  }

  /**
   * Returns why the current entry may not create one more, or null.
   * `pending` is the number that this entry has already created.
   */
  refuseOneMore(kind: HeldKind, pending = 0): Refused | null {
    const { settings, users } = this.#state;
    const { user } = this.sender;
    const { holdings, limit, total } = this.held(kind);
    const name = users.numbered(user)?.name;
    if (name !== undefined && kind !== "sessions") {
      const max = this.#userQuotas.get(name)?.[kind] ?? Infinity;
      const used = holdings.of(userHolder(name));
      if (used + pending >= max) return overQuota(name, kind, max, used);
    }
    const { holder } = this;
    // Without users, the session in which a member forwards writes is the one that names no client.
    const isMember = user === MEMBER_USER || (kind === "sessions" && holder === null);
    const hasRootRights = isMember || (users.enabled && users.rightsOf(user)?.isRoot === true);
    const isRoot = hasRootRights && settings.logFormat >= QUOTAS_FORMAT;
    if (holdings.admits(holder, isRoot, total, limit, pending)) return null;
    return refused(kind === "streams" ? "TOO_LARGE" : "OVERLOADED", { [`${kind}Max`]: limit });
  }

  changeUserQuota(change: QuotaChange): CommandResult {
    const name = nameOf(change.name);
    if (this.#state.users.named(name) === null) return refused("USER_NOT_FOUND");
    const before = this.#userQuotas.get(name);
    const limits = changedLimits(before, change.limits);
    if (limits === null) this.#userQuotas.delete(name);
    else this.#userQuotas.set(name, limits);
    return { kind: "quotaChange", existed: before !== undefined, isCounted: true };
  }

  userDeleted(name: string): void {
    this.#userQuotas.delete(name);
  }

  /** Encodes the quotas for a checkpoint. Returns null if there are none. */
  piece(): Uint8Array | null {
    if (this.#userQuotas.size + this.prefixes.size === 0) return null;
    return encodePiece((writer) => {
      writer.list([...this.#userQuotas], (_, [name, limits]) => {
        writeName(writer, name);
        writeLimits(writer, "user", limits);
      });
      this.prefixes.write(writer);
    });
  }

  read(reader: ByteReader): void {
    reader.list(() =>
      this.#userQuotas.set(readName(reader), changedLimits({}, readLimits(reader, "user")) ?? {}),
    );
    this.prefixes.read(reader);
  }
}
