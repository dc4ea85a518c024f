export interface TablesOptions {
  /** The write buffer is flushed to a table when it exceeds this size. */
  readonly writeBufferBytes: number;
  readonly scanStepsPerEntry?: number;
  /** If true, the tables must not exist yet. If false, they must exist. */
  readonly create: boolean;
  /** Is awaited between the slices of a flush, in place of a brief pause. */
  readonly betweenTurns?: () => Promise<void>;
  /** The number of live keys. If the tables have far more entries, they are searched for runs of deleted keys (S21). */
  readonly liveKeys?: number;
}
