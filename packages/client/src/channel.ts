import { NameBook } from "@raftkv/protocol/internal/names";
import { Logins } from "./requests/logins.js";
import { Dispatcher } from "./requests/dispatcher.js";
import type { Requester } from "./transport/connection.js";
import type { Dial } from "./transport/connection-pool.js";
import { Connection } from "./transport/connection.js";
import type { LeaderFinderOwner } from "./transport/leader-finder-owner.js";
import { LeaderFinder } from "./transport/leader-finder.js";
import { LeaseKeeper } from "./requests/lease-keeper.js";
import type { Settings } from "./options/options.js";
import { unavailable } from "./requests/outcome.js";
import { RenewalHedge } from "./requests/renewal-hedge.js";
import { WatchSet } from "./watch/watch-set.js";

/** Logins serve both channels, so their ids lie beyond those of either dispatcher. */
const LOGIN_IDS_FROM = 2 ** 48;

/**
 * The parts that one `connect` call creates, and that a client shares with its namespaces. `finder` owns the
 * connections and picks a node for each request. `dispatcher` sends and retries the requests, also those by which
 * `watches` opens watches and `leases` renews leases. The parts need each other, so the constructor joins them through
 * callbacks, which run only after all of them exist.
 *
 * The second connection of a late renewal is another channel, which shares the logins and knowledge of the first.
 */
export class Channel {
  readonly settings: Settings;
  readonly finder: LeaderFinder;
  readonly dispatcher: Dispatcher;
  readonly watches: WatchSet;
  readonly leases: LeaseKeeper;
  /** Null if the client has no user. */
  readonly logins: Logins | null;
  readonly #hedge = new RenewalHedge(() => new Channel(this.settings, () => {}, this));
  readonly #names: NameBook;
  readonly #first: Channel | null;
  #closing: Promise<void> | null = null;

  /**
   * @param onChange is called whenever a node may have become available.
   * @param first the channel whose late renewals this one repeats.
   */
  constructor(settings: Settings, onChange: () => void, first: Channel | null = null) {
    const { credentials, timeoutMs } = settings;
    let lastLoginId = LOGIN_IDS_FROM;
    const logins: Logins | null =
      credentials === null || first !== null
        ? (first?.logins ?? null)
        : new Logins(credentials, timeoutMs, {
            hasTls: settings.secureDial !== null,
            nextRequestId: () => (lastLoginId += 2),
            anyConnection: () => finder.connectionFor("serializable"),
          });
    // Each connection reports here what its node sends.
    const requester: Requester = {
      replied: (connection, replies) => dispatcher.replied(connection, replies),
      watched: (connection, events) => watches.watched(connection, events),
      watchEnded: (watchId, refusal) => watches.watchEnded(watchId, refusal),
      logIn: logins === null ? null : (connection) => logins.logIn(connection),
      ticket: () => logins?.ticket ?? null,
      drained: () => dispatcher.schedule(),
    };
    const names = first === null ? new NameBook() : first.#names;
    const dial: Dial = (target, topology) => new Connection(target, settings, topology, requester, names);
    // A second channel carries the renewals of the first one's leases. Without a session, a write into a dead
    // connection could not be sent again.
    const isIdle = (): boolean =>
      first === null && settings.sessions && watches.isEmpty && this.leases.isEmpty;
    // The finder reports here when nodes come and go, so that requests and watches move to another node.
    const owner: LeaderFinderOwner = {
      isIdle,
      tryAgain: () => {
        onChange();
        dispatcher.schedule();
      },
      lost: (connection, error) => {
        dispatcher.lost(connection, error);
        // A second connection that a quota has refused must not take the place that has just become free.
        if (connection.answers > 0 && this.#hedge.refusal !== null) void this.#hedge.hangUp();
        watches.left(connection);
      },
      gone: (error) => {
        dispatcher.gone(error);
        this.leases.loseAll(error);
      },
      superseded: (connection) => {
        dispatcher.superseded(connection);
        watches.left(connection);
      },
      left: (connection) => watches.left(connection),
      // Under a quota of connections, the second must not take the place that the first needs at a new leader.
      elected: () => void this.#hedge.hangUp(),
    };
    const finder = new LeaderFinder(settings, owner, dial, first?.finder);
    const dispatcher: Dispatcher = new Dispatcher(
      finder,
      settings,
      logins,
      first === null ? this.#hedge : null,
      isIdle,
    );
    const watches: WatchSet = new WatchSet(dispatcher, timeoutMs, () => unavailable(finder, timeoutMs));
    this.#first = first;
    this.#names = names;
    this.settings = settings;
    this.finder = finder;
    this.logins = logins;
    this.dispatcher = dispatcher;
    this.watches = watches;
    this.leases = new LeaseKeeper(dispatcher, timeoutMs, () => finder.limits);
  }

  close(): Promise<void> {
    if (this.#closing === null) {
      let resolveClosing = (): void => {};
      // The promise is stored first, because a lease's abort listener may call `close` again.
      this.#closing = new Promise<void>((resolve) => {
        resolveClosing = resolve;
      });
      if (this.#first === null) this.logins?.close();
      this.leases.close();
      this.watches.close();
      this.dispatcher.close();
      void Promise.all([this.finder.close(), this.#hedge.hangUp()]).then(resolveClosing);
    }
    return this.#closing;
  }
}
