// Says which keys belong to a work queue, for every tool that must not take them for a program's own data.
// docs/reference/queues.md describes them. The rule for quotas has a pattern of its own, which is frozen.
const JOB_PART =
  "v1/(?:time\0|(?:claim|claimed|claimer|control|cron|dead|delay|due|item|job|payload|progress|quota|rate|result|unpurge)/)";
const ITEM_PART = String.raw`ordered/[^/]+/(?:\d+\+?|head|next|noted|tail)$`;

/** Matches a key of a queue in any namespace. The match is `queues/NAME/`, and its group the name. */
export const QUEUE_KEY = new RegExp(`queues/([^/]+)/(?=${JOB_PART}|${ITEM_PART})`);
