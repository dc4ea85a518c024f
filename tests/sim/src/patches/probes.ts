// Makes every replica's state machine report to the ledger (see inside/ledger). The probes change nothing that it does.
import { join } from "node:path";
import { ROOT } from "@raftkv/kit/sim";
import type { Patch } from "@raftkv/kit/sim";

const PROBE = JSON.stringify(join(ROOT, "tests/sim/src/inside/ledger/probe.ts"));
const IMPORT = `import * as probe from ${PROBE};`;
const MACHINE = "packages/fsm/src/state-machine.ts";
const BATCH = "packages/store/src/mutation-batch.ts";

function before(file: string, original: string, added: string): Patch {
  return { file, original, replacement: `${added} ${original}` };
}

export const PROBE_PATCHES: readonly Patch[] = [
  before(MACHINE, "export class StateMachine {", IMPORT),
  {
    file: MACHINE,
    original: "store.attachGroup({",
    replacement: "probe.attach({ past: this.past, state, store }, {",
  },
  before(
    MACHINE,
    "results.push(result);",
    "probe.applied({ store: this.#store, state: this.#state, batch, entry, command, denial, result });",
  ),
  before(BATCH, "export class MutationBatch {", IMPORT),
  before(BATCH, "this.#sub += 1;", "probe.changed(this, put, isPut, lease, versionBefore);"),
];
