import type { Route } from "../transport/leader-finder.js";

/** What the writes of keys and records share: each goes to the leader, and is sent again only in a session (C1). */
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
