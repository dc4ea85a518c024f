/** Beyond this, large answers are made one at a time. */
const SHARED_BYTES = 64 * 1024 * 1024;

/** The memory that one answer takes while it is made. */
export interface Room {
  bytes: number;
  goOn: (() => void) | null;
}

/**
 * Bounds the memory of all answers to ranges that are being made (C7). An answer is one message, however large, so it cannot leave in
 * parts. The oldest may always grow, so that all come to their end; any may read its first page, so that small ones never wait.
 */
export class AnswerRoom {
  /** The oldest comes first. */
  readonly #rooms = new Set<Room>();
  #bytes = 0;

  enter(): Room {
    const room = { bytes: 0, goOn: null };
    this.#rooms.add(room);
    return room;
  }

  resize(room: Room, bytes: number): void {
    this.#bytes += bytes - room.bytes;
    room.bytes = bytes;
  }

  /** If not, `room.goOn` is called once it may. */
  mayGrow(room: Room): boolean {
    const [oldest] = this.#rooms;
    return this.#bytes <= SHARED_BYTES || room === oldest;
  }

  leave(room: Room): void {
    this.resize(room, 0);
    this.#rooms.delete(room);
    for (const other of this.#rooms) {
      if (!this.mayGrow(other)) return;
      other.goOn?.();
      other.goOn = null;
    }
  }
}
