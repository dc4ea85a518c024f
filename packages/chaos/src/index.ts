// `raftkv chaos` and jepsen-lite share these faults and charts. They are not a public API.
export * from "./cluster/network.js";
export * from "./faults/faults.js";
export * from "./faults/nemesis.js";
export * from "./faults/pauses.js";
export * from "./faults/program-faults.js";
export * from "./faults/schedule.js";
export * from "./report/html.js";
export * from "./report/latency.js";
export * from "./report/page.js";
export * from "./report/svg.js";
export * from "./report/timeline.js";
export * from "./run/plan.js";
