import { overClients } from "./closed.js";
import { overSizes } from "./sizes.js";
import type { Workload } from "./workload.js";

export const puts: readonly Workload[] = [
  ...overClients(
    [1, 16, 64, 256, 1024],
    { name: "put", title: "put", unit: "puts", needsKeys: false, countsMemory: true },
    { operation: "put" },
  ),
  ...overSizes("put", "put"),
];
