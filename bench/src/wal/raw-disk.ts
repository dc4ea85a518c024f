import { close, constants, fdatasync, open, write } from "node:fs";
import { promisify } from "node:util";

const MIB = 1024 * 1024;
const FILE_BYTES = 64 * MIB;
/** This equals the size of the log's largest batch. */
const WRITE_BYTES_MAX = 4 * MIB;
/** The log syncs in this way: with O_DSYNC on Linux, and with fdatasync elsewhere. */
const SYNC_WRITES = process.platform === "linux" ? constants.O_DSYNC : 0;

const openFile = promisify(open);
const closeFile = promisify(close);
const syncFile = promisify(fdatasync);

/**
 * Returns the entries per second of a loop that only writes to a zero-filled file and syncs it.
 * Each write holds `inFlight` bare entries, without headers, checksums or encoding.
 */
export async function measureRaw(
  path: string,
  {
    entryBytes,
    inFlight,
    seconds,
  }: { readonly entryBytes: number; readonly inFlight: number; readonly seconds: number },
): Promise<number> {
  const count = Math.max(1, Math.min(inFlight, Math.floor(WRITE_BYTES_MAX / entryBytes)));
  const batch = Buffer.alloc(count * entryBytes, "r");
  const file = await openFile(path, constants.O_WRONLY | constants.O_CREAT | SYNC_WRITES);
  try {
    for (let at = 0; at < FILE_BYTES; at += MIB) await writeAt(file, Buffer.alloc(MIB), at);
    await syncFile(file);
    const begin = performance.now();
    let batches = 0;
    let offset = 0;
    while (performance.now() - begin < seconds * 1000) {
      await writeAt(file, batch, offset);
      if (SYNC_WRITES === 0) await syncFile(file);
      batches += 1;
      offset = offset + 2 * batch.length > FILE_BYTES ? 0 : offset + batch.length;
    }
    const passed = (performance.now() - begin) / 1000;
    return (batches * count) / passed;
  } finally {
    await closeFile(file);
  }
}

function writeAt(file: number, bytes: Buffer, offset: number): Promise<void> {
  return new Promise((resolve, reject) => {
    write(file, bytes, 0, bytes.length, offset, (error) => (error === null ? resolve() : reject(error)));
  });
}
