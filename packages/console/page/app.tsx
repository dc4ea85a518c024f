import { useEffect, useRef, useState } from "preact/hooks";
import { Account } from "./account.js";
import { Clients } from "./clients.js";
import { Cluster } from "./cluster/cluster.js";
import { Keys } from "./keys/keys.js";
import { Leases } from "./leases.js";
import { Login } from "./login.js";
import { Members } from "./members.js";
import { failedLoads, recoveries, useCall } from "./parts/calls.js";
import type { Loaded, Result } from "./parts/calls.js";
import { heard, noteMove } from "./parts/change.js";
import { clock } from "./parts/format.js";
import { Doubts, Empty, question } from "./parts/notices.js";
import { hrefOf, useRoute } from "./parts/route.js";
import { SessionContext } from "./parts/session.js";
import type { Session } from "./parts/session.js";
import { Queues } from "./queues/queues.js";
import { Streams } from "./streams/streams.js";

const VIEWS = [
  { name: "cluster", title: "Cluster", View: Cluster, needsNoLeader: true },
  { name: "keys", title: "Keys", View: Keys },
  { name: "streams", title: "Streams", View: Streams },
  { name: "queues", title: "Queues", View: Queues },
  { name: "leases", title: "Leases", View: Leases },
  { name: "clients", title: "Clients", View: Clients, needsNoLeader: true },
  { name: "members", title: "Members", View: Members },
];
/** The session's check notices an outage in any view. It may have to wait for the end of a read, which takes 5 s. */
const SESSION = { everyMs: 2_000, timeoutMs: 7_000 };
/** The bar moves the view, so it waits for an election to end. A stale view turns grey at once. */
const ELECTION_MS = 3_000;

export function App() {
  const route = useRoute();
  const { data, error, loadedMs } = useCall("session", {}, SESSION);
  const dialog = question.use();
  const failed = failedLoads.use();
  // The view stays in place while the node or the login is gone, so that nothing typed into it is lost.
  const kept = useRef<Session | null>(null);
  if (data?.state === "admitted") {
    kept.current = data;
    heard.revision = data.revision;
    heard.nodes.add(data.node);
  }
  const session = kept.current;
  const isStranger = data?.state === "stranger";
  useEffect(() => {
    // An open modal dialog would block the login form.
    if (isStranger) document.querySelector("dialog")?.close();
  }, [isStranger]);
  const view = route.view === "" ? VIEWS[0] : VIEWS.find(({ name }) => name === route.view);
  const title = `${view?.title ?? "Not found"} · ${session?.node ?? "raftkv"}`;
  useEffect(() => void (document.title = title), [title]);
  const trouble = error?.message ?? troubleOf(data, failed);
  const isServed = view?.needsNoLeader && error === null && data?.state === "admitted" && failed.length === 0;
  const isStale = trouble !== null && isServed !== true;
  const lastFreshMs = useRef(Infinity);
  lastFreshMs.current = isStale
    ? Math.min(lastFreshMs.current, ...failed.map((load) => load.loadedMs))
    : loadedMs;
  const [hasLasted, setLasted] = useState(false);
  useEffect(() => {
    const timer = setTimeout(() => setLasted(trouble !== null), trouble === null ? 0 : ELECTION_MS);
    return () => {
      clearTimeout(timer);
      if (trouble !== null) recoveries.set(recoveries.get() + 1);
    };
  }, [trouble === null]);
  const hasBar = useRef(false);
  hasBar.current =
    trouble !== null && (hasBar.current || hasLasted || error !== null || data?.state === "noData");
  const others = data?.state === "noData" && data.others.length > 0 ? data.others : (session?.others ?? []);
  return (
    <>
      <header>
        <a class="brand" href="#/">
          <img src="console/icon.svg" alt="" width="20" height="20" />
          raftkv
        </a>
        {session !== null && !isStranger && (
          <>
            <nav aria-label="Views">
              {VIEWS.map((each) => (
                <a key={each.name} href={hrefOf(each.name)} aria-current={each === view ? "page" : undefined}>
                  {each.title}
                </a>
              ))}
            </nav>
            <Account session={session} />
          </>
        )}
      </header>
      {trouble !== null && hasBar.current && (
        <Outage reason={trouble} others={others} sinceMs={isStale ? lastFreshMs.current : Infinity} />
      )}
      <main>
        {isStranger && <Login hasEnded={session !== null} />}
        {session !== null && (
          <SessionContext.Provider value={session} key={session.user}>
            <div hidden={isStranger} class={isStale ? "stale" : undefined}>
              <h1 class="unseen">{view?.title ?? "Not found"}</h1>
              {view === undefined ? (
                <Empty>There is no view at this address.</Empty>
              ) : (
                <view.View params={route.params} />
              )}
              {dialog}
              <Doubts />
            </div>
          </SessionContext.Provider>
        )}
      </main>
    </>
  );
}

function troubleOf(
  session: Result<"session"> | undefined,
  [failed]: readonly Loaded<unknown>[],
): string | null {
  if (session?.state === "noData") return `This node serves no data: ${session.reason}.`;
  if (session?.state !== "admitted") return null;
  return session.hasLeader ? (failed?.error?.message ?? null) : `${session.node} knows no leader.`;
}

function Outage({ others, reason, sinceMs }: { others: Session["others"]; reason: string; sinceMs: number }) {
  useEffect(() => (noteMove(), noteMove), []);
  return (
    <aside class="outage" aria-label="Outage">
      <p role="alert">
        <strong>{reason}</strong> {sinceMs < Infinity && `Out of date since ${clock(sinceMs)}.`} This page
        keeps trying.
      </p>
      {others.length > 0 && (
        <p>
          Open another node:{" "}
          {others.map(({ address, name }) => (
            <a
              key={name}
              class="button"
              target="_blank"
              href={`${location.protocol}//${address}/${location.hash}`}
            >
              {name}
            </a>
          ))}
        </p>
      )}
    </aside>
  );
}
