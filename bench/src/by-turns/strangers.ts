import { connect } from "node:http2";
import type { ClientHttp2Session, ClientHttp2Stream } from "node:http2";

const CONNECTIONS = 20;
const TICK_MS = 10;
/** A stranger gives a password up that has had no answer while so many more were sent. */
const UNANSWERED_MAX = 1_000;
const HEADERS = {
  ":method": "POST",
  ":path": "/etcdserverpb.Auth/Authenticate",
  "content-type": "application/grpc",
  te: "trailers",
};

/** Sends a node ever new wrong passwords at a fixed rate. They go through etcd's API, where a connection may have many under way. */
export class Strangers {
  sent = 0;
  answered = 0;
  readonly #sessions: readonly ClientHttp2Session[];
  readonly #latest: ClientHttp2Stream[] = [];
  readonly #timer: NodeJS.Timeout;

  constructor(address: string, user: string, perSecond: number) {
    this.#sessions = Array.from({ length: CONNECTIONS }, () =>
      connect(`http://${address}`).on("error", () => undefined),
    );
    const startMs = performance.now();
    this.#timer = setInterval(() => {
      const due = ((performance.now() - startMs) * perSecond) / 1000;
      const open = this.#sessions.filter(({ closed, destroyed }) => !closed && !destroyed);
      for (
        let session = open[0];
        session !== undefined && this.sent < due;
        session = open[this.sent % open.length]
      )
        this.#send(session, user);
    }, TICK_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
    for (const session of this.#sessions) session.destroy();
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
    this.#latest[place] = stream;
    this.sent += 1;
  }
}
