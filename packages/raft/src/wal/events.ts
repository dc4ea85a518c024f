/** Events that the write-ahead log reports for diagnostics, in the order in which they happen. */
export type WalEvent =
  | {
      readonly kind: "opened";
      readonly dir: string;
      readonly epoch: number;
      readonly segments: number;
      readonly bytes: number;
      readonly groups: number;
    }
  /** The last batch was torn by a crash and has been truncated. Nothing in it was acknowledged (W3). */
  | {
      readonly kind: "tail-cut";
      readonly file: string;
      readonly offset: number;
      readonly bytes: number;
      readonly expected: string;
      readonly found: string;
    }
  | { readonly kind: "segment-started"; readonly file: string; readonly number: number }
  /** Compaction deleted a segment that no group needed any more (W5). */
  | {
      readonly kind: "segment-deleted";
      readonly file: string;
      readonly number: number;
      readonly bytes: number;
    }
  | { readonly kind: "poisoned"; readonly error: Error };

export type WalEventHandler = (event: WalEvent) => void;
