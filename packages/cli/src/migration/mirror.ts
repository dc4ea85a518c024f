// An import is in one of these states:
//
//   copying     makes the cluster equal to one revision of etcd
//   following   applies etcd's changes until Ctrl-C, with --follow
//   catchingUp  applies the changes up to that moment
//   comparing   reads both sides, and writes nothing
//   done
//
// Each returns to `copying` if changes cannot be fetched or applied. A `Stop` ends the import in any of them (E8).
//
// Three things go on beside the copying of keys:
// - The fence (fence.ts) writes the keys to the cluster, and throws a `Stop` if another client has written there.
// - etcd's leases are copied and renewed (leases.ts). If a copy expires and takes its keys along, the cluster has
//   "drifted" from etcd, and only a new full copy repairs that.
// - A "bump" raises the cluster's revision far above etcd's, and compacts the history below it. It precedes the writes.
import { setTimeout as delay } from "node:timers/promises";
import { RaftKvError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { EVENT_TYPE, KV, STATUS, StatusError } from "@raftkv/etcd";
import type { Id, KeyValue, WatchResponse } from "@raftkv/etcd";
import type { Output } from "@raftkv/base/command";
import { CliError, EXIT } from "@raftkv/base/command";
import { throttled } from "../output/progress-lines.js";
import { allKeys, countKeys, isUnchanged } from "./all-keys.js";
import { Changes } from "./changes.js";
import { ROUND_KEYS, pairsOf, planCopy, requireEqual } from "./copy.js";
import type { Change, Plan } from "./copy.js";
import { Fence } from "./fence.js";
import { Leases } from "./leases.js";
import { checkLineage, noteVersion } from "./lineage.js";
import { RETRY_FOR_MS, SMALL_CALL_MS, isCompacted, isTransient } from "./link.js";
import type { Link } from "./link.js";
import { NOTHING_MISSED, expiryNote, missedChanges, refuseMissedWrites } from "./missed-changes.js";
import { BUMP_REVISION, floorBeyond } from "./options.js";
import { Stop } from "./state.js";
import type { ImportState } from "./state.js";
import { stepsFrom } from "./steps.js";
import { repeat } from "./tasks.js";

/** How often leases and revisions are compared. */
const POLL_EVERY_MS = 1_000;
/** How long the final catch-up after Ctrl-C may stall before the mirror makes a full copy instead. */
const SILENCE_MS = 5_000;
/** If applying a backlog takes longer than this, the mirror makes a full copy, which skips intermediate versions. */
const APPLY_MS_MAX = 20_000;
/** A quiet prefix is checked before its watch is reopened more than this many revisions back. */
const WATCHED_BACK_MAX = 10_000;
/** A switch waits until this long after etcd's last change, so that a forgotten program that writes now and then shows. */
const QUIET_MS = 2_000;
const COPIES_IN_A_ROW_MAX = 6;
/** In etcd's API, a read at revision 0 is a read at the latest revision. */
const LATEST = 0;
/** An earlier run may have renewed leases for this long after it last saved its state. */
const UNSAVED_MS = 3_000;
const COMPACTED = "etcd has compacted revisions that were not copied yet";
const IMPORT_AGAIN =
  "stop its writers, and import again with the same --state, or without one with --replace; a rehearsal without --follow takes --yes";
const DRIFTED = "the copy of a lease has expired";
/** Whether a renewal of the leases throws a `Stop` if another client renews one of them too. */
const REFUSE_OTHERS = true;
const ALLOW_OTHERS = false;

type Phase = "copying" | "following" | "catchingUp" | "comparing" | "done";

export interface MirrorOptions {
  readonly client: Client;
  readonly source: Link;
  readonly target: Link;
  readonly state: ImportState;
  /** The prefix to import, or null for all keys. */
  readonly prefix: Buffer | null;
  /** The value of --bump-revision (see `#bump`), or null if it was not given. */
  readonly bumpRevision: number | null;
  /** Whether one revision is wanted of an etcd that may well go on. */
  readonly isRehearsal: boolean;
  readonly err: Output["err"];
  /** Is called after the first copy, and returns the signal that ends the following. It is null without --follow. */
  readonly follow: ((revision: number) => AbortSignal) | null;
}

/** Thrown when the changes since the last copy cannot be fetched or applied, so a new full copy is needed. */
class MustCopy extends Error {
  override readonly name = "MustCopy";
}

/**
 * Copies an etcd cluster (the source) into a raftkv cluster (the target), and keeps the target up to date.
 *
 * The mirror renews the target's copies of etcd's leases. `state.seen` has etcd's highest known revision, and
 * `state.checked` has the target's revision up to which no other client has written.
 */
export class Mirror {
  readonly leases: Leases;
  readonly #options: MirrorOptions;
  readonly #ended = new AbortController();
  readonly #fence: Fence;
  readonly #changes: Changes;
  readonly #report: (line: string) => void;
  #phase: Phase = "copying";
  /** Aborts when the operator presses Ctrl-C to switch to the cluster. It is null until following begins. */
  #switchSignal: AbortSignal | null = null;
  /**
   * Whether `#bump` may act. A bump erases the cluster's history, so it waits until there is a key to import, unless
   * the cluster has no history or the operator asked for the bump.
   */
  #mayBump: boolean;
  /** The revision up to which this run has compacted the target, or 0 before its first bump. */
  #floor = 0;
  #failuresInARow = 0;
  /** When --follow last copied a change. */
  #changedAtMs = -Infinity;
  /** Whether the leases have been checked against `#lastRun`. Until then, `state.alive` must not be overwritten. */
  #hasCheckedLastRun = false;
  /** When an earlier run with the same --state was last alive, and the cluster's term then. Both are 0 without one. */
  readonly #lastRun: ImportState["alive"];

  constructor(options: MirrorOptions) {
    const { bumpRevision, client, err, prefix, source, state, target } = options;
    this.#options = options;
    this.#lastRun = state.alive;
    this.#fence = new Fence(options, this.#ended.signal);
    this.leases = new Leases({ source, target, copiesAll: prefix === null, client });
    this.#changes = new Changes(source);
    this.#mayBump = bumpRevision !== null || state.checked.revision <= 1;
    let lastLine = "";
    this.#report = throttled((line) => {
      if (line === lastLine) return;
      lastLine = line;
      err.write(`${line}\n`);
    });
  }

  /** The last revision of etcd that the target has, or 0 while a full copy is being written. */
  get revision(): number {
    return this.#options.state.copied;
  }

  async run(): Promise<void> {
    const { signal } = this.#ended;
    this.#startBackgroundTasks();
    try {
      while (this.#phase !== "done")
        this.#phase = await this.#step(this.#phase).catch((error: unknown) => this.#afterFailure(error));
    } catch (error) {
      throw signal.aborted ? signal.reason : error;
    } finally {
      this.#ended.abort();
      this.#changes.close();
    }
  }

  /**
   * These tasks run in the background, because a phase may wait for etcd indefinitely. They end the import only for a
   * `Stop`. Any other persistent error is reported by the phase itself.
   */
  #startBackgroundTasks(): void {
    const { source } = this.#options;
    const { signal } = this.#ended;
    const stop = (error: unknown): void => {
      if (!(error instanceof Stop) || this.#phase === "comparing") return;
      this.#ended.abort(error);
      source.close();
    };
    repeat(signal, async () => this.#save(), stop);
    repeat(signal, () => this.#fence.check(), stop);
    repeat(
      signal,
      () => this.leases.renewDue(this.#phase === "comparing" ? ALLOW_OTHERS : REFUSE_OTHERS),
      stop,
    );
  }

  #step(phase: Exclude<Phase, "done">): Promise<Phase> {
    switch (phase) {
      case "copying":
        return this.#copy();
      case "following":
        return this.#follow();
      case "catchingUp":
        return this.#catchUp();
      case "comparing":
        return this.#compare();
    }
  }

  /** Rethrows `error` if a new copy would not fix it. */
  async #afterFailure(error: unknown): Promise<Phase> {
    const reason = reasonToCopy(error);
    if (reason === null) throw error;
    await this.#fence.check();
    this.#failuresInARow += 1;
    if (this.#failuresInARow >= COPIES_IN_A_ROW_MAX)
      throw new CliError(
        "SIDES_DIFFER",
        EXIT.refused,
        `${reason}, in ${this.#failuresInARow} copies in a row: pause etcd's compactions, or import smaller prefixes`,
      );
    this.#options.err.write(`warning: ${reason}; copying again\n`);
    this.#changes.close();
    await this.leases.renewAll(REFUSE_OTHERS);
    return "copying";
  }

  async #copy(): Promise<Phase> {
    const { err, follow, source, state, target } = this.#options;
    const isFinalCopy = follow === null || this.#switchSignal?.aborted === true;
    await this.#fence.check();
    // This copy repairs any drift so far.
    this.#fence.hasDrifted = false;
    this.leases.hasLost = false;

    // Read both sides, and plan the writes.
    const revision = await this.#fetchSourceRevision();
    const steps = stepsFrom(source, revision, err);
    const noteAndAccept = (kv: KeyValue): boolean => {
      noteVersion(state, kv);
      this.#mayBump = true;
      return true;
    };
    const keys = steps.keys("reading", noteAndAccept);
    await this.leases.compare();
    const plan = await planCopy(pairsOf(keys, allKeys(target, LATEST)), { reordersAll: !state.replaces });

    // Prepare the target: a key's lease must exist there before the key is put.
    if (!this.#hasCheckedLastRun) await this.leases.refuseOtherRenewals(this.#orphanedLeases(plan));
    this.#hasCheckedLastRun = true;
    await this.leases.copy(plan.leases);
    await this.leases.renewAll(REFUSE_OTHERS);
    await this.#bump();

    // Write. Until that is complete, the target equals no revision of etcd, and the saved state must say so.
    state.copied = 0;
    this.#save();
    await steps.write(plan, (changes) => this.#fence.write(changes));
    state.copied = revision;
    if (follow !== null) this.#changedAtMs = performance.now();

    await this.#poll();
    if (isFinalCopy) return "comparing";
    this.#failuresInARow = 0;
    this.#switchSignal ??= follow(revision);
    return "following";
  }

  /**
   * Lists the leases of the keys that the plan deletes, as last renewed when the last run ended. A later renewal means
   * that the lease's holder has switched to the cluster while no import was running.
   */
  #orphanedLeases({ surplusLeases }: Plan): [Id, { renewed: ImportState["alive"] }][] {
    // The time is converted to `performance.now()`'s scale.
    const atMs = this.#lastRun.atMs + UNSAVED_MS - Date.now() + performance.now();
    const renewed = { ...this.#lastRun, atMs };
    return [...surplusLeases].filter((id) => !this.leases.has(id)).map((id) => [id, { renewed }]);
  }

  async #follow(): Promise<Phase> {
    let nextPollMs = 0;
    let latest = 0;
    let silentUpTo = 0;
    while (this.#switchSignal?.aborted === false) {
      if (performance.now() >= nextPollMs) {
        latest = await this.#poll({ withAnchor: !this.#changes.isOpen });
        const shown = Math.max(this.revision, silentUpTo);
        this.#report(`at revision ${shown} of etcd, ${latest - shown} behind`);
        nextPollMs = performance.now() + POLL_EVERY_MS;
      }
      // A watch that began at an old revision would make etcd search all history since then.
      if (!this.#changes.isOpen && silentUpTo > this.revision + WATCHED_BACK_MAX)
        await this.#skipTo(await this.#fetchSourceRevision());
      const waitMs = Math.max(0, nextPollMs - performance.now());
      const responses = await this.#changes.next(this.revision + 1, waitMs);
      // A silent watch suggests that only other prefixes have changed. That is enough for the progress line alone.
      if (responses.length === 0 && this.#changes.isOpen && this.#options.prefix !== null)
        silentUpTo = latest;
      await this.#apply(responses);
    }
    return "catchingUp";
  }

  async #catchUp(): Promise<Phase> {
    const finalRevision = await this.#poll();
    await this.#skipTo(finalRevision);
    let lastProgressMs = performance.now();
    while (this.revision < finalRevision) {
      const before = this.revision;
      const responses = await this.#changes.next(before + 1, POLL_EVERY_MS);
      await (responses.length === 0 ? this.#skipTo(finalRevision) : this.#apply(responses));
      if (this.revision > before) lastProgressMs = performance.now();
      else if (performance.now() - lastProgressMs > SILENCE_MS)
        throw new MustCopy(`etcd reported no change for revision ${before + 1}`);
    }
    await this.#poll();
    return "comparing";
  }

  /**
   * Compares both sides. Clients may use the cluster by now, so it is read at the revision of the fence's last check.
   */
  async #compare(): Promise<Phase> {
    const { err, follow, isRehearsal, source, state, target } = this.#options;
    const targetKeys = allKeys(target, state.checked.revision);
    await requireEqual(pairsOf(stepsFrom(source, this.revision, err).keys("comparing"), targetKeys));
    await delay(Math.max(0, this.#changedAtMs + QUIET_MS - performance.now()));
    const latest = await this.#fetchSourceRevision();
    const isCurrent = await isUnchanged(source, this.revision, latest, state.checked.keys);
    const pairs = pairsOf(allKeys(source, latest), allKeys(target, state.checked.revision));
    const missed = isCurrent ? NOTHING_MISSED : await missedChanges(source, pairs, this.revision);
    await this.leases.renewAll(ALLOW_OTHERS);
    if (missed.expired > 0) err.write(`${expiryNote(missed, "etcd")}\n`);
    if (follow !== null || !isRehearsal) refuseMissedWrites(missed, "etcd", IMPORT_AGAIN);
    if (this.leases.hasLost) throw new MustCopy(DRIFTED);
    const behind = `warning: etcd has changed since revision ${this.revision}, and the cluster lacks those changes: stop its writers, and import again`;
    err.write(`${missed.written === 0 ? "compared both sides: they are equal" : behind}\n`);
    return "done";
  }

  /** Writes watch events to the target in rounds. A round holds whole revisions, and no key twice. */
  async #apply(responses: readonly WatchResponse[]): Promise<void> {
    const { prefix } = this.#options;
    const compacted = responses.find(({ compact_revision }) => compact_revision > 0)?.compact_revision;
    if (compacted !== undefined) {
      // A watch that was reopened on a quiet prefix may have missed nothing.
      await this.#skipTo(compacted);
      if (this.revision < compacted) throw new MustCopy(COMPACTED);
      return this.#changes.close();
    }
    const changesByRevision = this.#newChangesIn(responses);
    const round = new Map<string, Change>();
    const endMs = performance.now() + APPLY_MS_MAX;
    let roundRevision = this.revision;
    for (const [revision, changes] of changesByRevision) {
      if (performance.now() > endMs) throw new MustCopy("the import has fallen far behind etcd");
      // When all keys are imported, every revision has an event, so a gap means that events were lost. Some etcd
      // versions do lose events: compacting to a revision drops the deletions made at that revision.
      if (prefix === null && revision > roundRevision + 1)
        throw new MustCopy(`etcd reported no change for revision ${roundRevision + 1}`);
      if (round.size >= ROUND_KEYS || changes.some(({ key }) => round.has(key.toString("latin1"))))
        await this.#write(round, roundRevision);
      for (const change of changes) round.set(change.key.toString("latin1"), change);
      roundRevision = revision;
    }
    if (round.size > 0) await this.#write(round, roundRevision);
  }

  /** Returns the changes that the target lacks, by revision. It also reacts to a watch that etcd has cancelled. */
  #newChangesIn(responses: readonly WatchResponse[]): Map<number, Change[]> {
    const { source, state } = this.#options;
    const changesByRevision = new Map<number, Change[]>();
    for (const { cancel_reason, canceled, events } of responses) {
      if (canceled) {
        const refusal = new StatusError({ code: STATUS.failedPrecondition, message: cancel_reason });
        if (!isTransient(refusal)) throw refusal;
        source.moveOn();
      }
      for (const { kv, type } of events) {
        if (kv === null || kv.mod_revision <= this.revision) continue;
        const { key, lease, mod_revision: revision, version } = kv;
        const value = type === EVENT_TYPE.DELETE ? null : kv.value;
        if (value !== null) noteVersion(state, kv);
        const changes = changesByRevision.get(revision) ?? [];
        changes.push({ key, value, lease, exists: value === null || version > 1, group: revision });
        changesByRevision.set(revision, changes);
      }
    }
    return changesByRevision;
  }

  /** Writes and empties a round, which brings the target to etcd's `revision`. */
  async #write(round: Map<string, Change>, revision: number): Promise<void> {
    const { seen } = this.#options.state;
    const changes = [...round.values()];
    seen.revision = Math.max(seen.revision, revision);
    this.#mayBump = true;
    // A deletion may mean that a lease expired in etcd because its holder switched to the cluster. `renewDue` detects
    // that holder's renewals.
    if (changes.some(({ value }) => value === null)) await this.leases.renewDue(REFUSE_OTHERS);
    await this.leases.copy(new Set(changes.map(({ lease }) => lease)));
    await this.#bump();
    await this.#fence.write(changes);
    round.clear();
    this.#changedAtMs = performance.now();
    this.#options.state.copied = revision;
  }

  /** Does the periodic work that no watch event triggers, and returns etcd's latest revision. */
  async #poll({ withAnchor } = { withAnchor: true }): Promise<number> {
    const latest = await this.#fetchSourceRevision(withAnchor);
    await this.#fence.check();
    await this.leases.compare();
    await this.leases.revokeEnded(this.revision);
    await this.#bump();
    if (this.leases.hasLost || this.#fence.hasDrifted) throw new MustCopy(DRIFTED);
    this.#save();
    return latest;
  }

  #save(): void {
    const { state } = this.#options;
    if (this.#hasCheckedLastRun)
      state.alive = {
        // Whole seconds keep the state unchanged between most calls, and an unchanged state is not written.
        atMs: Math.ceil(Date.now() / 1_000) * 1_000,
        term: this.leases.term || state.alive.term,
      };
    state.save();
  }

  #fetchSourceRevision(withAnchor = true): Promise<number> {
    const { source, state } = this.#options;
    return source.attempt(
      (etcd, options) => checkLineage(state, source.range.key, etcd, options, withAnchor),
      SMALL_CALL_MS,
    );
  }

  /**
   * Advances `revision` to `latest` if nothing under the imported prefix has changed in between. The watch cannot show
   * this, because it is silent while only other keys change, and older etcd versions send progress notifications too
   * early to be trusted. The check makes etcd read the whole prefix, so it must not be repeated while following.
   */
  async #skipTo(latest: number): Promise<void> {
    const { prefix, source, target } = this.#options;
    if (prefix === null || latest <= this.revision) return;
    if (await isUnchanged(source, this.revision, latest, await countKeys(target)))
      this.#options.state.copied = latest;
  }

  /**
   * Raises the target's revision far above etcd's and compacts up to there. A client that switches over with a
   * revision from etcd then gets a "compacted" error and rereads its keys, instead of missing changes.
   */
  async #bump(): Promise<void> {
    const { bumpRevision, client, prefix, state, target } = this.#options;
    const latest = state.seen.revision;
    const bump = bumpRevision ?? BUMP_REVISION;
    // etcd's revision keeps growing. The bump is repeated only once half of its lead is used up.
    const floorMin = Math.floor(latest + 1 + bump / 2);
    if (!this.#mayBump || this.#floor > floorMin) return;
    // If an earlier import has compacted far enough, compacting again would only discard other prefixes' history.
    // A read at `floorMin` shows that: it then fails as compacted.
    const mayFollowAnImport = prefix !== null || this.#lastRun.atMs > 0;
    if (mayFollowAnImport) {
      const probe = { key: target.range.key, revision: floorMin, count_only: true };
      const isCompactedEnough = await target.call(KV.Range, probe).then(() => false, isCompacted);
      if (isCompactedEnough) return;
    }
    await this.#fence.check();
    this.#save();
    if (this.#floor === 0 && state.checked.revision > 1)
      this.#options.err.write(
        "warning: raising the revision above etcd's compacts the whole cluster's history, and every open watch must begin anew\n",
      );
    this.#floor = floorBeyond(latest, bump);
    await client.raiseRevision(this.#floor, { timeoutMs: RETRY_FOR_MS });
    await this.#fence.check();
    this.#save();
  }
}

function reasonToCopy(error: unknown): string | null {
  if (error instanceof MustCopy) return error.message;
  if (isCompacted(error)) return COMPACTED;
  return error instanceof RaftKvError && error.code === "LEASE_NOT_FOUND" ? DRIFTED : null;
}
