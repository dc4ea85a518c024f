// The client may import only this package, so it gets the real timers from here.
export * from "raft-ts/timers";
