import { NameBook } from "@raftkv/protocol/internal/names";
import { Logins } from "./requests/logins.js";
import { Dispatcher } from "./requests/dispatcher.js";
import type { Requester } from "./transport/connection-listeners.js";
import type { Dial } from "./transport/connection-pool.js";
import { Connection } from "./transport/connection.js";
import type { LeaderFinderOwner } from "./transport/leader-finder-owner.js";
import { LeaderFinder } from "./transport/leader-finder.js";
import { LeaseKeeper } from "./requests/lease-keeper.js";
import type { Settings } from "./options/options.js";
import { closedError, unavailable } from "./requests/outcome.js";
import { RenewalHedge } from "./requests/renewal-hedge.js";
import { WatchSet } from "./watch/watch-set.js";

/**
 * The parts that one `connect` call creates, and that a client shares with its namespaces. `finder` owns the
 * connections and picks a node for each request. `dispatcher` sends and retries the requests, also those by which
 * `watches` opens watches and `leases` renews leases. The parts need each other, so the constructor joins them through
 * callbacks, which run only after all of them exist.
 */
export class Channel {
  readonly settings: Settings;
  readonly finder: LeaderFinder;
  readonly dispatcher: Dispatcher;
  readonly watches: WatchSet;
  readonly leases: LeaseKeeper;
  /** Null if the client has no user. */
  readonly logins: Logins | null;
  readonly #hedge: RenewalHedge;
  #closing: Promise<void> | null = null;

  /** @param onChange is called whenever a node may have become available. */
  constructor(settings: Settings, onChange: () => void) {
    const { credentials, timeoutMs } = settings;
    const logins: Logins | null =
      credentials === null
        ? null
        : new Logins(credentials, timeoutMs, {
            hasTls: settings.secureDial !== null,
            nextRequestId: () => dispatcher.nextRead(),
            anyConnection: () => finder.connectionFor("serializable"),
          });
    // Each connection reports here what its node sends.
    const requester: Requester = {
      replied: (connection, replies) => dispatcher.replied(connection, replies),
      watched: (connection, events) => watches.watched(connection, events),
      watchEnded: (watchId, refusal) => watches.watchEnded(watchId, refusal),
      logIn: logins === null ? null : (connection) => logins.logIn(connection),
      ticket: () => logins?.ticket ?? null,
      roomAgain: () => dispatcher.schedule(),
    };
    const names = new NameBook();
    const dial: Dial = (target, topology) => new Connection(target, settings, topology, requester, names);
    // The hedge gives up where the ticket fails, since a login of its own could count against the whole client.
    // Without a ticket, it might act as its certificate's user (A5).
    const logIn = async (second: Connection): Promise<void> => {
      if (logins !== null && (logins.ticket || logins.failure || settings.secureDial))
        second.fail(closedError());
    };
    this.#hedge = new RenewalHedge(
      (target, topology, replied) =>
        new Connection(target, settings, topology, { ...requester, replied, logIn }, names),
      (connection, replies) => dispatcher.replied(connection, replies),
    );
    // The finder reports here when nodes come and go, so that requests and watches move to another node.
    const owner: LeaderFinderOwner = {
      tryAgain: () => {
        onChange();
        dispatcher.schedule();
      },
      lost: (connection, error) => {
        dispatcher.lost(connection, error);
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
    };
    const finder = new LeaderFinder(settings, owner, dial);
    const dispatcher: Dispatcher = new Dispatcher(finder, settings, logins, (connection, id) =>
      this.#hedge.sent(connection, id),
    );
    const watches = new WatchSet(dispatcher, timeoutMs, () => unavailable(finder, timeoutMs));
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
      this.logins?.close();
      this.leases.close();
      this.watches.close();
      this.dispatcher.close();
      void Promise.all([this.finder.close(), this.#hedge.close()]).then(resolveClosing);
    }
    return this.#closing;
  }
}
