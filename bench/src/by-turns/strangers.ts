import { connect } from "node:http2";
import type { ClientHttp2Session, ClientHttp2Stream } from "node:http2";

const CONNECTIONS = 20;
const TICK_MS = 10;
/** A login attempt is abandoned if it is still unanswered after this many later attempts. */
const UNANSWERED_MAX = 1_000;
const HEADERS = {
  ":method": "POST",
  ":path": "/etcdserverpb.Auth/Authenticate",
  "content-type": "application/grpc",
  te: "trailers",
};

/**
 * Sends wrong passwords to a node at a fixed rate. It uses etcd's API, which allows many concurrent logins on one
 * connection.
 */
export class Strangers {
  sent = 0;
  answered = 0;
  readonly #sessions: ClientHttp2Session[] = [];
  readonly #latest: ClientHttp2Stream[] = [];
  readonly #timer: NodeJS.Timeout;

  constructor(address: string, user: string, perSecond: number) {
    const startMs = performance.now();
    this.#timer = setInterval(() => {
      const due = ((performance.now() - startMs) * perSecond) / 1000;
      while (this.sent < due) this.#send(this.#nextSession(address), user);
    }, TICK_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
    for (const session of this.#sessions) session.destroy();
  }

  /** Reconnects if the node has closed the connection. */
  #nextSession(address: string): ClientHttp2Session {
    const place = this.sent % CONNECTIONS;
    const known = this.#sessions[place];
    if (known !== undefined && !known.closed && !known.destroyed) return known;
    known?.destroy();
    return (this.#sessions[place] = connect(`http://${address}`).on("error", () => undefined));
  }

  #send(session: ClientHttp2Session, user: string): void {
    const place = this.sent % UNANSWERED_MAX;
    this.#latest[place]?.destroy();
    const password = `guess ${this.sent}`;
    const message = Buffer.from([
      0x0a,
      user.length,
      ...Buffer.from(user),
      0x12,
      password.length,
      ...Buffer.from(password),
    ]);
    const stream = session.request(HEADERS).on("error", () => undefined);
    stream.once("response", () => (this.answered += 1)).resume();
    stream.end(Buffer.concat([Buffer.of(0, 0, 0, 0, message.length), message]));
    // One attempt in every UNANSWERED_MAX is never abandoned. Its answer proves that passwords are being checked.
    if (place !== 0) this.#latest[place] = stream;
    this.sent += 1;
  }
}
