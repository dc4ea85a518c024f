import { ByteReader } from "../bytes/byte-reader.js";
import { written } from "../bytes/byte-writer.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { NewerFormatError, MetadataFormatError } from "../errors.js";

/** The format version of the named pieces that store `MachineState` (F3). See docs/internals/command-format.md. */
const METADATA_FORMAT = 2;

export function pieceHead(): Uint8Array {
  return Uint8Array.of(METADATA_FORMAT);
}

export function encodePiece(write: (writer: ByteWriter) => void): Uint8Array {
  return written((writer) => {
    writer.byte(METADATA_FORMAT);
    write(writer);
  });
}

/** Decodes a whole piece with `read`, unless `bytes` is null. Throws if the piece is malformed or too new. */
export function decodePiece(
  name: string,
  bytes: Uint8Array | null,
  read: (reader: ByteReader) => void,
): void {
  if (bytes === null) return;
  const reader = new ByteReader((message) => new MetadataFormatError(`the piece ${name}: ${message}`));
  reader.open(bytes);
  const format = reader.byte();
  if (format > METADATA_FORMAT)
    throw new NewerFormatError(`the piece ${name}`, { format, known: METADATA_FORMAT });
  if (format !== METADATA_FORMAT) reader.fail(`format ${format}, this version reads ${METADATA_FORMAT}`);
  read(reader);
  reader.end();
}
