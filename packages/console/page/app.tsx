import { useEffect, useRef } from "preact/hooks";
import { Account } from "./account.js";
import { Clients } from "./clients.js";
import { Cluster } from "./cluster/cluster.js";
import { Keys } from "./keys/keys.js";
import { Leases } from "./leases.js";
import { Login } from "./login.js";
import { Members } from "./members.js";
import { useCall, watchCalls } from "./parts/calls.js";
import { Empty } from "./parts/notices.js";
import { hrefOf, useRoute } from "./parts/route.js";
import { SessionContext } from "./parts/session.js";
import type { Session } from "./parts/session.js";
import { Queues } from "./queues/queues.js";
import { Streams } from "./streams/streams.js";

const VIEWS = [
  { name: "cluster", title: "Cluster", View: Cluster },
  { name: "keys", title: "Keys", View: Keys },
  { name: "streams", title: "Streams", View: Streams },
  { name: "queues", title: "Queues", View: Queues },
  { name: "leases", title: "Leases", View: Leases },
  { name: "clients", title: "Clients", View: Clients },
  { name: "members", title: "Members", View: Members },
];
/** The session is checked at once whenever another call fails, so its own poll can be rare. */
const SESSION = { everyMs: 10_000, timeoutMs: 4_000 };

export function App() {
  const route = useRoute();
  const { data, error, reload } = useCall("session", {}, SESSION);
  const isWell = useRef(false);
  isWell.current = data?.state === "admitted" && error === null;
  useEffect(() => {
    // The session is checked again whenever the outcome of a call contradicts it.
    watchCalls((name, isOutage) => name !== "session" && isOutage === isWell.current && reload());
  }, []);
  // The view stays in place while the node or the login is gone, so that nothing typed into it is lost.
  const kept = useRef<Session | null>(null);
  if (data?.state === "admitted") kept.current = data;
  const session = kept.current;
  const isStranger = data?.state === "stranger";
  useEffect(() => {
    // An open modal dialog would block the login form.
    if (isStranger) document.querySelector("dialog")?.close();
  }, [isStranger]);
  const view = route.view === "" ? VIEWS[0] : VIEWS.find(({ name }) => name === route.view);
  const title = `${view?.title ?? "Not found"} · ${session?.node ?? "raftkv"}`;
  useEffect(() => void (document.title = title), [title]);
  const trouble =
    error?.message ?? (data?.state === "noData" ? `This node serves no data: ${data.reason}.` : null);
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
      <main>
        {isStranger && <Login hasEnded={session !== null} onDone={reload} />}
        {session !== null && (
          <SessionContext.Provider value={session} key={session.user}>
            <div hidden={isStranger} class={trouble === null ? undefined : "stale"}>
              <h1 class="unseen">{view?.title ?? "Not found"}</h1>
              {view === undefined ? (
                <Empty>There is no view at this address.</Empty>
              ) : (
                <view.View params={route.params} />
              )}
            </div>
          </SessionContext.Provider>
        )}
      </main>
      {trouble !== null && <Outage reason={trouble} others={others} isStale={session !== null} />}
    </>
  );
}

function Outage({
  isStale,
  others,
  reason,
}: {
  isStale: boolean;
  others: Session["others"];
  reason: string;
}) {
  return (
    <aside class="outage" aria-label="Outage">
      <p role="alert">
        <strong>{reason}</strong> {isStale && "What you see is out of date."} This page keeps trying.
      </p>
      {others.length > 0 && (
        <p>
          Open another node:{" "}
          {others.map(({ address, name }) => (
            <a key={name} class="button" href={`${location.protocol}//${address}/${location.hash}`}>
              {name}
            </a>
          ))}
        </p>
      )}
    </aside>
  );
}
