import { setTimeout as sleep } from "node:timers/promises";
import { del, put } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { CliError, EXIT, counted, usageError } from "@raftkv/base/command";
import type { ExportEntry } from "../export/export-reader.js";
import { KeyBatches } from "../export/key-batches.js";
import type { KeyChange } from "../export/key-batches.js";
import { inUnusedBranch } from "../export/key-changes.js";
import { isRefusal, quoted } from "../export/naming.js";
import { operationsLimit } from "../export/operations-limit.js";
import type { Types } from "../formats/types.js";
import { guarded } from "./guard.js";
import type { Guarded } from "./guard.js";
import { planOf } from "./plan.js";
import type { Change, Plan } from "./plan.js";
import { holdsTypes, idOf, readStored } from "./stored.js";

const ATTEMPTS_MAX = 40;
const PAUSE_MS = { step: 20, most: 500 };

interface ReleaseOptions {
  readonly prune: boolean;
  readonly dryRun: boolean;
  readonly inSteps: boolean;
  readonly deletesMax: number;
  readonly yes: boolean;
  readonly types: Types;
}

function keyChangeOf({ key, value }: Change): KeyChange {
  const bytes = key.length + (value?.length ?? 0);
  return { operation: value === null ? del(key) : put(key, value), key: Buffer.from(key), bytes };
}

/** Makes the settings under a prefix agree with a file. It plans again whenever another client comes between. */
export class Release {
  /** The changes that were written, or that a dry run would write. */
  changes: readonly Change[] = [];
  /** The revisions that were made, also if a later step has failed. */
  readonly revisions: number[] = [];
  readonly #entries: readonly ExportEntry[];
  readonly #prefix: Buffer;
  readonly #options: ReleaseOptions;

  constructor(entries: readonly ExportEntry[], prefix: Buffer, options: ReleaseOptions) {
    this.#entries = entries;
    this.#prefix = prefix;
    this.#options = options;
  }

  async write(client: Client): Promise<void> {
    const prefix = this.#prefix;
    const { dryRun, inSteps, prune, types } = this.#options;
    const operationsMax = await operationsLimit(client);
    const busyKeys = new Set<string>();
    /** The keys that were written after this revision count as busy. */
    let busySince: number | null = null;
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
      const stored = await readStored(client, prefix);
      const plan = planOf(this.#entries, stored, prune, types);
      if (plan.changes.length === 0) return;
      this.#checkDeletions(plan);
      if (busySince !== null) {
        const written = { revision: stored.revision, minModRevision: busySince + 1, keysOnly: true };
        for await (const { key } of client.range({ prefix }, written))
          if (!holdsTypes({ key }) && (!prune || stored.keys.get(idOf(key))?.kind !== "setting"))
            busyKeys.add(idOf(key));
      }
      const txn = guarded(plan, { prefix, stored, busyKeys, operationsMax });
      const size = txn.compares.length + txn.writes.length;
      const excess = `it takes ${size} operations and compares, and the cluster allows ${operationsMax} (--max-txn-operations)`;
      const outcome = size > operationsMax ? { excess } : dryRun ? "done" : await this.#commit(client, txn);
      if (outcome === "done" || dryRun) this.changes = this.changes.concat(plan.changes);
      if (outcome === "done" || (dryRun && inSteps)) return;
      if (outcome === "conflict") {
        busySince = stored.revision;
      } else if (size <= operationsMax && attempt === 1) {
        // The compares may cover too many keys of a stream or a queue, so the next attempt avoids all foreign keys.
        busySince = 0;
      } else if (inSteps) {
        // The steps have no guard. The next attempt finds what another client has changed meanwhile.
        await this.#writeSteps(client, plan.changes, operationsMax);
      } else {
        const message = `the change of ${counted(plan.changes.length, "key")} is too large for one transaction: ${outcome.excess}; --in-steps writes it in several, and readers then see a part of it`;
        throw new CliError("TOO_LARGE", EXIT.refused, message);
      }
      await sleep(Math.random() * Math.min(attempt * PAUSE_MS.step, PAUSE_MS.most));
    }
    const message = `other clients have changed the settings during each of ${ATTEMPTS_MAX} attempts`;
    throw new CliError("TIMEOUT", EXIT.unavailable, message);
  }

  /** A prefix that is too short, as after an unset variable, has the settings of other programs. */
  #checkDeletions({ changes, kept }: Plan): void {
    const { deletesMax, yes } = this.#options;
    const isDeletion = (change: Change): boolean => change.value === null && !holdsTypes(change);
    const deleted = changes.filter(isDeletion);
    const [first] = deleted;
    if (first === undefined) return;
    const what = `${counted(deleted.length, "setting")} under ${quoted(this.#prefix)}, such as ${quoted(first.key)}`;
    if (deleted.length + this.changes.filter(isDeletion).length > deletesMax)
      throw new CliError(
        "TOO_LARGE",
        EXIT.refused,
        `the release would delete ${what}, and --max-deletes is ${deletesMax}`,
      );
    const staying = [...kept, ...changes].filter(
      (one) => one.previous !== null && one.value !== null && !holdsTypes(one),
    ).length;
    const folderOf = ({ key }: { readonly key: Uint8Array }): string =>
      idOf(key.subarray(0, Buffer.from(key).indexOf("/", this.#prefix.length) + 1));
    const ownFolders = new Set([idOf(new Uint8Array()), ...this.#entries.map(folderOf)]);
    // With such a prefix, the file's own earlier release is among these, and is about as large as the file.
    const foreign = deleted.filter((change) => !ownFolders.has(folderOf(change))).length;
    if (yes || (staying > 0 && foreign <= staying / 2)) return;
    const message = `the release would keep ${staying === 0 ? "no setting" : `only ${counted(staying, "setting")}`}, and delete ${what}: check --into, or give --max-deletes ${deleted.length} --yes`;
    throw usageError(message, "NOT_CONFIRMED");
  }

  async #commit(
    client: Client,
    { compares, writes }: Guarded,
  ): Promise<"done" | "conflict" | { excess: string }> {
    const operations = writes.map((change) => keyChangeOf(change).operation);
    try {
      const { revision, succeeded } = await client
        .txn()
        .if(...compares)
        .then(...operations)
        .commit();
      if (succeeded) this.revisions.push(revision);
      return succeeded ? "done" : "conflict";
    } catch (error) {
      if (!isRefusal(error) || (error.code !== "TOO_LARGE" && error.code !== "PERMISSION_DENIED"))
        throw error;
      await check(client, writes, writes.length + 1);
      if (error.code !== "TOO_LARGE") throw error;
      return { excess: error.message };
    }
  }

  async #writeSteps(client: Client, changes: readonly Change[], keysMax: number): Promise<void> {
    await check(client, changes, keysMax);
    const onRevision = (revision: number): void => void this.revisions.push(revision);
    await send(new KeyBatches(client, { keysMax, onRevision }), changes.map(keyChangeOf));
    this.changes = this.changes.concat(changes);
  }
}

/** Writes nothing, but throws an error that names the key if one is too large or forbidden. */
function check(client: Client, changes: readonly Change[], keysMax: number): Promise<void> {
  return send(
    new KeyBatches(client, { keysMax }),
    changes.map((change) => inUnusedBranch(keyChangeOf(change))),
  );
}

async function send(batches: KeyBatches, changes: readonly KeyChange[]): Promise<void> {
  for (const change of changes) await batches.add(change);
  await batches.flush();
}
