import { StateMachine, bootstrapCatalog } from "@raftkv/fsm";
import { Store, receiveSnapshot } from "@raftkv/store";
import type { SnapshotReader, SnapshotWriter } from "@raftkv/store";
import type { ReplicaSpec, Step } from "./history.js";
import type { Told } from "./resolve.js";

export type SnapshotStep = Step & { readonly kind: "snapshot" };

export function openStore(directory: string, spec: ReplicaSpec): Promise<Store> {
  const { mode, cacheBytes, unwrittenBytesMax } = spec;
  return Store.open(directory, { mode, cacheBytes, headerBytesMax: cacheBytes, unwrittenBytesMax });
}

/** The replica that sends a snapshot. It keeps applying entries while the snapshot is read. */
export class Sender {
  readonly #store: Store;
  readonly #machine: StateMachine;
  readonly #log: Told;
  readonly reader: SnapshotReader;

  private constructor(store: Store, machine: StateMachine, log: Told, reader: SnapshotReader) {
    this.#store = store;
    this.#machine = machine;
    this.#log = log;
    this.reader = reader;
  }

  /** Creates a store in `directory`, applies the log up to `index`, and opens a snapshot. */
  static async open(directory: string, spec: ReplicaSpec, log: Told, index: number): Promise<Sender> {
    const store = await openStore(directory, spec);
    await bootstrapCatalog(store);
    const machine = new StateMachine(store, { sliceBytes: spec.sliceBytes });
    await machine.apply(log.entries.slice(0, index));
    const opening = store.openSnapshot();
    // Apply one more entry meanwhile. The snapshot's metadata must still match the snapshot's index.
    const applying = machine.apply(log.entries.slice(store.applied.index, index + 1));
    const reader = await opening;
    await applying;
    return new Sender(store, machine, log, reader);
  }

  async apply(count: number): Promise<void> {
    const { index } = this.#store.applied;
    await this.#machine.apply(this.#log.entries.slice(index, index + count));
  }

  /** Sends up to `count` more chunks, and releases each once it has arrived. */
  async send(writer: SnapshotWriter, count: number): Promise<void> {
    for (let sent = 0; sent < count && !writer.complete; sent += 1) {
      const chunk = await this.reader.chunk(writer.next);
      if (chunk === null) return;
      await writer.add(chunk);
      this.reader.release(writer.next);
    }
  }

  async close(): Promise<void> {
    await this.reader.close();
    await this.#store.close();
  }
}

export function receive(directory: string, { mode, cacheBytes }: ReplicaSpec): Promise<SnapshotWriter> {
  return receiveSnapshot(directory, { mode, cacheBytes, headerBytesMax: cacheBytes });
}
