import type { FileSystemSpace } from "../../dist/data-dir/disks/disk-space.js";

const BLOCK_BYTES = 4096;

/** A fake for `fs.statfs`, whose free space the test controls. */
export class SmallDisk {
  totalBytes: number;
  freeBytes: number;
  inodes = { files: 0, ffree: 0 };
  looks = 0;

  constructor(totalBytes: number) {
    this.totalBytes = totalBytes;
    this.freeBytes = totalBytes;
  }

  readonly statfs = async (): Promise<FileSystemSpace> => {
    this.looks += 1;
    return {
      ...this.inodes,
      bsize: BLOCK_BYTES,
      blocks: Math.floor(this.totalBytes / BLOCK_BYTES),
      bavail: Math.floor(this.freeBytes / BLOCK_BYTES),
    };
  };
}
