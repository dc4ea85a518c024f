// Re-exports the timers that tests cannot fake. The client needs them, and may import only this package.
export * from "raft-ts/timers";
