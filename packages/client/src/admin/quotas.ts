import { Op, QUOTA_LIMITS, QUOTA_NAME_BYTES_MAX } from "@raftkv/protocol";
import type {
  Namespace,
  QuotaChange,
  QuotaFigures,
  QuotaLimit,
  QuotaOutcome,
  QuotaStatus,
} from "@raftkv/protocol";
import { toBytes } from "../base/bytes.js";
import type { Bytes } from "../base/bytes.js";
import { invalid } from "../base/invalid.js";
import { allRows, quotaChangeCall } from "../calls/sharing-calls.js";
import type { Submit } from "../calls/sharing-calls.js";
import { toByteCount } from "../model/stream-options.js";
import { NO_OPTIONS } from "../options/option-names.js";
import { REQUEST_OPTIONS, toCount, toText } from "../options/options.js";
import type { RequestOptions } from "../options/options.js";

/** Whom a quota limits: a user, or the keys under a prefix. */
export type QuotaTarget = { readonly user: string } | { readonly prefix: Bytes };

/** A limit of null is lifted, and an absent one stays as it is. Sizes may have a unit, as in "1GiB". */
export type QuotaLimits = {
  readonly [Limit in QuotaLimit]?:
    | number
    | (Limit extends `bytes${string}` ? string : never)
    | null
    | undefined;
};

/** The limits of a user or a prefix, and how much of them is used. */
export interface Quota {
  /** The user, or null for the quota of a prefix. */
  readonly user: string | null;
  /** The prefix, or null for the quota of a user. It is a string unless it is not UTF-8. */
  readonly prefix: Bytes | null;
  /** The limits that are set. */
  readonly limits: QuotaFigures;
  /**
   * A user's leases and streams, and its limited connections and watches at the fullest member, or a prefix's keys and
   * bytes.
   */
  readonly used: QuotaFigures;
  /** False if a `set` was cut short while it counted the prefix's keys. Repeat it to count the rest. */
  readonly isCounted: boolean;
}

/** Manages the quotas of users and of key prefixes. Every method is safe to retry after an unknown outcome. */
export class Quotas {
  readonly #submit: Submit;
  readonly #prefix: Buffer;

  /** @internal Use `client.quotas`. */
  constructor(submit: Submit, namespace: Namespace | null) {
    this.#submit = submit;
    this.#prefix = namespace?.prefix ?? Buffer.alloc(0);
  }

  /**
   * Sets some limits of a user or a prefix. It resolves once the keys that the prefix holds already are counted, which
   * takes one request for every 5,000 keys or 4 MiB. `timeoutMs` limits each request.
   * @throws {RaftKvError} USER_NOT_FOUND, PERMISSION_DENIED, NOT_UPGRADED, and the errors of `put`.
   * @example
   * ```ts
   * await client.quotas.set({ prefix: "shop/" }, { keys: 100_000, bytes: "1GiB" });
   * ```
   */
  async set(target: QuotaTarget, limits: QuotaLimits, options: RequestOptions = NO_OPTIONS): Promise<void> {
    REQUEST_OPTIONS.check("quotas.set", options);
    const named = this.#named(target);
    let outcome = await this.#change({ ...named, limits: toLimits(named.scope, limits) }, options);
    while (!outcome.isCounted) outcome = await this.#change({ ...named, limits: {} }, options);
  }

  /** Lifts all limits of a user or a prefix, and returns whether it had any. Fails like `set`. */
  async remove(target: QuotaTarget, options: RequestOptions = NO_OPTIONS): Promise<boolean> {
    REQUEST_OPTIONS.check("quotas.remove", options);
    const named = this.#named(target);
    const limits = Object.fromEntries(QUOTA_LIMITS[named.scope].map((limit) => [limit, null]));
    return (await this.#change({ ...named, limits }, options)).existed;
  }

  /** Lists all quotas for root. Any other user sees its own, and those of the prefixes that it may read. */
  async list(options: RequestOptions = NO_OPTIONS): Promise<Quota[]> {
    REQUEST_OPTIONS.check("quotas.list", options);
    const namespace = this.#prefix.toString("latin1");
    const rows = await allRows<QuotaStatus>(this.#submit, Op.quotaList, options);
    return rows.flatMap(({ scope, name, limits, used, isCounted }): Quota[] => {
      const bytes = Buffer.from(name, "latin1");
      if (scope === "user") return [{ user: bytes.toString(), prefix: null, limits, used, isCounted }];
      if (!name.startsWith(namespace)) return [];
      const rest = bytes.subarray(namespace.length);
      const prefix = Buffer.from(rest.toString()).equals(rest) ? rest.toString() : new Uint8Array(rest);
      return [{ user: null, prefix, limits, used, isCounted }];
    });
  }

  #change(change: QuotaChange, options: RequestOptions): Promise<QuotaOutcome> {
    return this.#submit(quotaChangeCall(change), options) as Promise<QuotaOutcome>;
  }

  #named(target: QuotaTarget): Omit<QuotaChange, "limits"> {
    const { prefix = null, user = null }: { prefix?: Bytes | null; user?: string | null } = { ...target };
    if ((prefix === null) === (user === null)) throw invalid("a quota is for either { user } or { prefix }");
    const name =
      prefix === null
        ? Buffer.from(toText("user", user ?? ""))
        : Buffer.concat([this.#prefix, toBytes("key", prefix)]);
    if (name.length > QUOTA_NAME_BYTES_MAX)
      throw invalid(
        `the name or prefix of a quota has ${name.length} bytes: at most ${QUOTA_NAME_BYTES_MAX} are allowed`,
      );
    return { scope: prefix === null ? "user" : "prefix", name };
  }
}

/** An unknown limit is refused, because the operator would rely on a quota that does not exist. */
function toLimits(scope: QuotaChange["scope"], limits: QuotaLimits): QuotaChange["limits"] {
  const allowed: readonly string[] = QUOTA_LIMITS[scope];
  const given = Object.entries({ ...limits }).filter(([, figure]) => figure !== undefined);
  const choice = `the quota of a ${scope} limits ${allowed.join(", ")}`;
  if (given.length === 0) throw invalid(`no limit is given: ${choice}`);
  return Object.fromEntries(
    given.map(([name, figure = null]) => {
      if (!allowed.includes(name)) throw invalid(`${name} cannot be limited: ${choice}`);
      if (figure === null) return [name, null];
      return [
        name,
        name.startsWith("bytes") ? toByteCount(name, figure) : toCount(name, figure as number, 0),
      ];
    }),
  );
}
