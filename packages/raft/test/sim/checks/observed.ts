import type {
  LogBase,
  Message,
  Raft,
  RaftEvent,
  RaftStatus,
  ReadGrant,
  Ready,
  Rejection,
  ServerId,
} from "../../../dist/core/index.js";
import type { LogWrite, Recovered } from "../durable-log.js";
import type { Command, EntryLog, SimEntry } from "../entry.js";
import type { Machine } from "../machine.js";

/** The view of a server that the checks use. */
export interface Observed {
  readonly number: number;
  readonly id: ServerId;
  readonly bootEpoch: number;
  /** The in-memory log, which may be ahead of the disk. */
  readonly memory: EntryLog;
  /** The state that would survive any power loss. */
  readonly durable: Recovered;
  readonly core: Raft<Command> | null;
  /** The status after the last step, or null while the process is down. */
  readonly status: RaftStatus | null;
  readonly machine: Machine;
  readonly isWitness: boolean;
  readonly priority: number;
  readonly clockMicros: number;
}

/** The hooks through which a server reports to the checks. */
export interface Observer {
  /** The largest index that is known to be committed anywhere. */
  readonly committedIndex: number;
  started(server: Observed, status: RaftStatus, recovered: Recovered): void;
  crashed(server: Observed): void;
  turnBegins(server: Observed, status: RaftStatus): void;
  stepped(server: Observed, event: RaftEvent<Command>, before: RaftStatus, after: RaftStatus): void;
  /** Called after a Ready's entries are placed in memory, and before anything is sent. */
  readied(server: Observed, ready: Ready<Command>): void;
  turnEnded(server: Observed, ready: Ready<Command> | null): void;
  rejected(server: Observed, rejection: Rejection<Command>): void;
  granted(server: Observed, grant: ReadGrant): void;
  /** Called after a read's value was fetched. `holds` is whether the core allows it to be returned. */
  answersRead(server: Observed, grant: ReadGrant, holds: boolean): void;
  /** Called when a witness learns how far it may compact. */
  compactable(server: Observed, index: number): void;
  /** Called when the core reports the base at an index, for a snapshot or a compaction. */
  named(server: Observed, base: LogBase): void;
  /** Called when the core accepts a chunk of a snapshot that `from` started sending in `term`. */
  expected(server: Observed, from: ServerId, term: number): void;
  /** Called when a message leaves the process. */
  leaves(server: Observed, message: Message): void;
  /** Called just before a write becomes durable. */
  folding(server: Observed, durable: Recovered, write: LogWrite): void;
  applied(server: Observed, entry: SimEntry, tookEffect: boolean): void;
}
