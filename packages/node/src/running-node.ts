import type { Socket } from "node:net";
import type { FileSystem, RaftOptions } from "raft-ts";
import type { FileSystemSpace } from "./data-dir/disks/disk-space.js";
import type { CatchUpLimits } from "./group/replica/catch-up-limits.js";
import type { NodeStatus } from "./service/status.js";
import type { Protocol, Service } from "./service/service.js";

/** A node that runs in this process. */
export interface RunningNode {
  /** The node's name as a member. */
  readonly name: string;
  /** The `HOST:PORT` address for clients and HTTP requests. */
  readonly endpoint: string;
  /** Returns the node's status. Computing the hashes reads the whole store; with `hash: false` they are null. */
  status(options?: { readonly hash?: boolean }): Promise<NodeStatus>;
  /** Stops cleanly: answers pending requests, writes a checkpoint and unlocks the directory. Idempotent. */
  close(): Promise<void>;
  /**
   * Simulates a crash: stops without answering pending requests, transferring leadership or writing a checkpoint.
   * Resolves when the data directory can be opened again.
   */
  kill(): Promise<void>;
  /** Resolves after `close()` or `kill()`. Rejects if the node has failed. */
  readonly ended: Promise<void>;
}

/** Optional replacements for the node's dependencies, and additional protocols. */
export interface NodeParts {
  /** The file system for the write-ahead log. Defaults to the real one. */
  readonly fileSystem?: FileSystem;
  /** The newest log format that the node supports. Defaults to the format of this version. */
  readonly logFormat?: number;
  /** Returns the free space of the data directory, in blocks of `bsize` bytes. Defaults to the system call. */
  readonly statfs?: (path: string) => Promise<FileSystemSpace>;
  /** Factories of the protocols to serve on the client address. Each is called before the node listens. */
  readonly protocols?: readonly ((service: Service) => Protocol)[];
  /** @internal A test scales these limits down, so that it needs little data to reach them. */
  readonly catchUpLimits?: Partial<CatchUpLimits>;
  readonly raftLimits?: Partial<RaftOptions>;
  /** @internal Whether the node runs beside a service that has started it. */
  readonly isEmbedded?: boolean;
  /** @internal The node's arguments, quoted for a shell, for the commands that it suggests. */
  readonly settingsText?: string;
  /** @internal Sees each connection that a member has dialled, and may destroy it. A test cluster cuts links with this. */
  readonly onPeerSocket?: (caller: string | null, socket: Socket) => void;
}
