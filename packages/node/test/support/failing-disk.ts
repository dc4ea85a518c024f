import { nodeFileSystem } from "raft-ts";
import type { Completion, FileSystem, LogFile } from "raft-ts";

/** The real file system, except that a test can make its syncs fail. */
export class FailingDisk {
  /** If set, subsequent syncs fail with this error. */
  failure: Error | null = null;
  /** The number of completed `datasync` calls. */
  synced = 0;
  /** Called with the data before each write begins. */
  onWrite: ((buffers: readonly Uint8Array[]) => void) | null = null;
  readonly fileSystem: FileSystem = {
    ...nodeFileSystem,
    open: async (path, access) => this.#wrapped(await nodeFileSystem.open(path, access)),
  };

  #wrapped(file: LogFile): LogFile {
    return {
      writev: (buffers, position, done) => {
        this.onWrite?.(buffers);
        file.writev(buffers, position, done);
      },
      datasync: (done) => this.#datasync(file, done),
      sync: () => file.sync(),
      read: (target, position) => file.read(target, position),
      truncate: (bytes) => file.truncate(bytes),
      size: () => file.size(),
      close: () => file.close(),
    };
  }

  #datasync(file: LogFile, done: Completion): void {
    const { failure } = this;
    if (failure !== null) {
      setImmediate(() => done(failure));
      return;
    }
    file.datasync((error) => {
      this.synced += 1;
      done(error);
    });
  }
}
