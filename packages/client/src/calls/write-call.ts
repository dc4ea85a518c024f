import type { Route } from "../transport/leader-finder.js";

/** The base class of key and record writes. They go to the leader and are resent only within a session (C1). */
export abstract class WriteCall {
  get route(): Route {
    return "write";
  }

  get isIdempotent(): boolean {
    return false;
  }

  get isWrite(): boolean {
    return true;
  }
}
