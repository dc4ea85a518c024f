import { append } from "./append.js";
import { appender } from "./appender.js";
import { bank } from "./bank.js";
import { busy } from "./busy.js";
import { calendar } from "./calendar.js";
import { counter } from "./counter.js";
import { deletion } from "./deletion.js";
import { etcd } from "./etcd.js";
import { increment } from "./increment.js";
import { lease } from "./lease.js";
import { lock } from "./lock.js";
import { queue } from "./queue.js";
import { register } from "./register.js";
import { set } from "./set.js";
import { sharing } from "./sharing.js";
import { stream } from "./stream.js";
import { watch } from "./watch.js";
import type { Workload } from "./workload.js";

export const WORKLOADS: readonly Workload[] = [
  register,
  append,
  bank,
  set,
  counter,
  appender,
  lease,
  lock,
  watch,
  stream,
  increment,
  etcd,
  deletion,
  calendar,
  queue,
  sharing,
  busy,
];
