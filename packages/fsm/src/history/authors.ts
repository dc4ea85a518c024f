import { readName, writeName } from "../auth/users-change.js";
import type { ByteReader } from "../bytes/byte-reader.js";
import type { ByteWriter } from "../bytes/byte-writer.js";

/** These client numbers stand for the cluster itself. 0 is an unknown client. */
export const KEY_EXPIRY = 1;
export const LEASE_EXPIRY = 2;
export const STREAM_UPKEEP = 3;
/** Only this many clients are remembered, those that wrote last. The same limit applies to deleted users. */
export const AUTHORS_MAX = 10_000;

/**
 * A client in an entry's envelope: its number, or its label if the proposer knows no number. 0 is an unknown client.
 */
export type ClientRef = number | string;

interface Client {
  readonly number: number;
  readonly label: string;
  /** The revision of the client's last change. */
  revision: number;
}

/** A label is a client's address, a space and its name. */
export function splitLabel(label: string): { readonly address: string; readonly name: string } {
  const space = label.indexOf(" ");
  return { address: label.slice(0, space), name: label.slice(space + 1) };
}

/**
 * Each change stores a stamp, which identifies its client and user by number. This class maps the numbers to the labels
 * of clients and the names of deleted users. A number is never reused, so a stamp never names the wrong client (F13).
 */
export class Authors {
  readonly #byLabel = new Map<string, Client>();
  readonly #byNumber = new Map<number, Client>();
  /** The names of deleted users by id, encoded as in `UsersChange`. */
  readonly #formerUsers = new Map<number, string>();
  #lastNumber = STREAM_UPKEEP;

  /** Returns the shortest way for an entry to name the client. */
  refOf(label: string): ClientRef {
    return this.#byLabel.get(label)?.number ?? label;
  }

  /** Returns the client's number, or the one that it gets if its entry changes a key. */
  numberOf(client: ClientRef): number {
    return typeof client === "number" ? client : (this.#byLabel.get(client)?.number ?? this.#lastNumber + 1);
  }

  labelOf(number: number): string | null {
    return this.#byNumber.get(number)?.label ?? null;
  }

  formerUser(id: number): string | null {
    return this.#formerUsers.get(id) ?? null;
  }

  /** Registers the client when its entry changes keys. Other entries do not, so denied requests cannot evict names. */
  wrote(client: ClientRef, revision: number): void {
    const knownClient = this.#byNumber.get(this.numberOf(client));
    if (knownClient !== undefined) knownClient.revision = revision;
    else if (typeof client === "string") {
      if (this.#byNumber.size >= AUTHORS_MAX) this.#forgetOldest();
      this.#add({ number: ++this.#lastNumber, label: client, revision });
    }
  }

  userDeleted(id: number, name: string): void {
    const [oldest = 0] = this.#formerUsers.keys();
    if (this.#formerUsers.size >= AUTHORS_MAX) this.#formerUsers.delete(oldest);
    this.#formerUsers.set(id, name);
  }

  write(writer: ByteWriter): void {
    writer.varint(this.#lastNumber);
    writer.list([...this.#byNumber.values()], (_, { number, label, revision }) => {
      writer.varint(number);
      writer.text(label);
      writer.varint(revision);
    });
    writer.list([...this.#formerUsers], (_, [id, name]) => {
      writer.varint(id);
      writeName(writer, name);
    });
  }

  read(reader: ByteReader): void {
    this.#lastNumber = reader.varint();
    reader.list(() =>
      this.#add({ number: reader.varint(), label: reader.text(), revision: reader.varint() }),
    );
    reader.list(() => this.#formerUsers.set(reader.varint(), readName(reader)));
  }

  #add(client: Client): void {
    this.#byLabel.set(client.label, client);
    this.#byNumber.set(client.number, client);
  }

  #forgetOldest(): void {
    const oldest = [...this.#byNumber.values()].reduce((a, b) => (b.revision < a.revision ? b : a));
    this.#byLabel.delete(oldest.label);
    this.#byNumber.delete(oldest.number);
  }
}
