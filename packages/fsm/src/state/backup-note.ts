import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";
import { decodePiece } from "./small-state.js";

export const BACKUP_STATE = "backup";

/** This note holds the cluster's record of its backup. The state machine only stores the text, and the members interpret it. */
export interface BackupNote {
  /** Each note replaces only the one before it, so that two members cannot undo each other's changes. */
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
