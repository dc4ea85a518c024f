import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { decodePiece } from "./metadata.js";

export const BACKUP_STATE = "backup";

/** The cluster's replicated record of its backup. The state machine only stores the text, which the nodes interpret. */
export interface BackupNote {
  /** A note is accepted only if its version is the current one plus 1, so concurrent updates cannot overwrite it. */
  readonly version: number;
  readonly text: string;
}

export function writeBackupNote(writer: ByteWriter, { text, version }: BackupNote): void {
  writer.varint(version);
  writer.text(text);
}

export function readBackupNote(reader: ByteReader): BackupNote {
  return { version: reader.varint(), text: reader.text() };
}

/** Reads the note from the named pieces of a checkpoint. */
export function backupNoteIn(piece: (name: string) => Uint8Array | null): BackupNote {
  let note: BackupNote = { version: 0, text: "" };
  decodePiece(BACKUP_STATE, piece(BACKUP_STATE), (reader) => (note = readBackupNote(reader)));
  return note;
}
