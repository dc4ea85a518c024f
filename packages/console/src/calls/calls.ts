import { ATTEMPT_CALLS } from "./attempts.js";
import { CLUSTER_CALLS } from "./cluster.js";
import { KEY_CALLS } from "./key.js";
import { KEY_LIST_CALLS } from "./key-lists.js";
import { LEASE_CALLS } from "./leases.js";
import { MEMBER_CALLS } from "./members.js";
import { PAST_CALLS } from "./past.js";
import { QUEUE_CHANGE_CALLS } from "./queues/changes.js";
import { QUEUE_LIST_CALLS } from "./queues/lists.js";
import { QUEUE_LOOK_CALLS } from "./queues/looks.js";
import { SESSION_CALLS } from "./session.js";
import { STREAM_CALLS } from "./streams.js";
import { USAGE_CALLS } from "./usage.js";

/** Every call of the page, by the name in its path. The calls are private to the page, and may change with it. */
export const CALLS = {
  ...SESSION_CALLS,
  ...ATTEMPT_CALLS,
  ...CLUSTER_CALLS,
  ...KEY_LIST_CALLS,
  ...KEY_CALLS,
  ...PAST_CALLS,
  ...STREAM_CALLS,
  ...QUEUE_LIST_CALLS,
  ...QUEUE_LOOK_CALLS,
  ...QUEUE_CHANGE_CALLS,
  ...LEASE_CALLS,
  ...MEMBER_CALLS,
  ...USAGE_CALLS,
};
