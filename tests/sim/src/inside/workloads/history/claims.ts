// The model takes authors and times from the log. These checks tie them to who really wrote, and when.
import type { SimulatedCluster } from "@raftkv/kit/sim";
import { agrees, shown } from "../../ledger/agrees.js";
import type { Ledger } from "../../ledger/ledger.js";
import { timeOf } from "../../ledger/stamps.js";
import type { Stamped } from "../../ledger/stamps.js";
import { repeatsValues } from "./runs.js";
import { textOf } from "./scene.js";
import type { Person } from "./scene.js";

/** The members tolerate this skew, and two right clocks drift apart by at most this share of the time. */
const TOLERANCE_MS = 1_000;
const DRIFT = 0.008;

/** A write as its sender knows it. */
export interface Claim extends Person {
  readonly callMs: number;
  /** Whether a replica had not applied log format 8 when the write was sent. */
  readonly isEarly: boolean;
  /** No other write has this value, so it identifies a put whose answer is lost. */
  readonly value: string;
}

export class Claims {
  readonly byRevision = new Map<number, Claim>();
  readonly #byValue = new Map<string, Claim>();
  readonly #cluster: SimulatedCluster;
  readonly #ledger: Ledger;

  constructor(cluster: SimulatedCluster, ledger: Ledger) {
    this.#cluster = cluster;
    this.#ledger = ledger;
  }

  sending({ name, user }: Person): Claim {
    const { machines, world } = this.#cluster;
    const isEarly = [...machines.values()].some(
      (machine) => this.#ledger.replicaOf(machine)?.past.hasStamps === false,
    );
    const claim = { name, user, callMs: world.nowMs, isEarly, value: `v${this.#byValue.size}` };
    this.#byValue.set(claim.value, claim);
    return claim;
  }

  /** @throws {Error} a stamp names another author than the sender, or a time at which the write was not under way. */
  check(): void {
    for (const [revision, stamped] of this.#ledger.stamps.byRevision) {
      const { changes } = stamped.step;
      const value = repeatsValues(stamped.step)
        ? undefined
        : changes.find(({ key }) => textOf(key).startsWith("past/"))?.kv?.value;
      const claim = this.byRevision.get(revision) ?? this.#byValue.get(textOf(value ?? ""));
      if (claim === undefined || stamped.author === null) continue;
      this.#checkAuthor(stamped, claim);
      this.#checkTime(stamped, claim);
    }
  }

  #checkAuthor({ author, step }: Stamped, { callMs, isEarly, name, user }: Claim): void {
    const isExcused = author?.client === null && (isEarly || this.#ledger.unstampedAtMs >= callMs);
    const known = { client: name, address: this.#cluster.driver.machine.address };
    const expected = { kind: "client", user, ...(isExcused ? { address: null } : known) };
    if (!agrees(expected, author))
      throw new Error(
        `a stamp names the wrong author: ${shown(author)} instead of ${shown(expected)} in entry ${step.index}`,
      );
  }

  #checkTime(stamped: Stamped, { callMs }: Claim): void {
    const { agreement, isTimed, step } = stamped;
    const timeMs = timeOf(stamped);
    if (agreement === null || timeMs === null) return;
    const atMs = timeMs - this.#cluster.driver.machine.wallMs(0);
    // If the term ends before its time is agreed, the next origin includes the gap after the write too (F16). A write
    // to a leader that is still catching up is dated when that leader's log time starts.
    const latestMs =
      agreement.step.term === step.term && isTimed ? step.atMs : Math.max(step.atMs, agreement.step.atMs);
    const slackMs = TOLERANCE_MS + DRIFT * latestMs;
    if (atMs < callMs - slackMs || atMs > latestMs + slackMs)
      throw new Error(
        `a stamp has the wrong time: entry ${step.index} is dated ${atMs} ms, but was sent at ${callMs} ms and applied at ${step.atMs} ms`,
      );
  }
}
