import { asBuffer } from "@raftkv/base";
import type { MutationBatch } from "./mutation-batch.js";

export type Mutation =
  | {
      readonly kind: "put";
      readonly key: Uint8Array;
      readonly value: Uint8Array;
    }
  | { readonly kind: "delete"; readonly key: Uint8Array }
  | { readonly kind: "setState"; readonly name: string; readonly value: Uint8Array };

export interface PrefixDeletion {
  /** The revision of the delete, or the current revision if no key matched. */
  readonly revision: number;
  readonly deleted: number;
}

/** Applies a write that bypasses the log. It uses exactly one revision, and each key's last mutation wins (S13). */
export function mutate(
  batch: MutationBatch,
  state: Map<string, Uint8Array>,
  mutations: readonly Mutation[],
): void {
  const before = batch.revision;
  const changes = new Map<string, Exclude<Mutation, { kind: "setState" }>>();
  for (const mutation of mutations) {
    if (mutation.kind === "setState") state.set(mutation.name, Uint8Array.from(mutation.value));
    else changes.set(asBuffer(mutation.key).toString("latin1"), mutation);
  }
  for (const change of changes.values()) {
    if (change.kind === "put") batch.put(change.key, change.value);
    else batch.delete(change.key);
  }
  if (batch.revision === before) batch.raiseRevision(before + 1);
}
