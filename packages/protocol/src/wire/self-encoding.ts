/** A part of a frame that writes its own MessagePack, in place of msgpackr. */
export abstract class SelfEncoding {
  /** An upper bound on the encoded size. */
  abstract readonly bytesMax: number;
  /** Writes the value at offset `at`, and returns the offset behind it. */
  abstract writeTo(target: Buffer, at: number): number;
}

/** A value that is encoded already, and is copied into a frame verbatim. */
export class Packed extends SelfEncoding {
  readonly bytes: Buffer;

  constructor(bytes: Buffer) {
    super();
    this.bytes = bytes;
  }

  get bytesMax(): number {
    return this.bytes.length;
  }

  writeTo(target: Buffer, at: number): number {
    target.set(this.bytes, at);
    return at + this.bytes.length;
  }
}
