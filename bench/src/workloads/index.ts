import { append } from "./append.js";
import { gets } from "./get.js";
import { mixed } from "./mixed.js";
import { open } from "./open.js";
import { puts } from "./put.js";
import { ranges } from "./range.js";
import { watch, watched } from "./watch.js";
import type { Workload } from "./workload.js";

/** The workloads, in the order in which they run. */
export const WORKLOADS: readonly Workload[] = [
  ...puts,
  open,
  ...gets,
  mixed,
  ...ranges,
  watch,
  watched,
  append,
];
