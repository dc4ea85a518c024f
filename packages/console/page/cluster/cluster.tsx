// The Cluster view: a verdict on the cluster's health, its members, the charts, and the latest events.
import { call, useLoad } from "../parts/calls.js";
import { clock, duration, number, size, time } from "../parts/format.js";
import { Await, Command, Empty, Facts, Panel } from "../parts/notices.js";
import { Escaped } from "../parts/text.js";
import { Charts } from "./charts.js";
import { merged } from "./merged.js";
import { MemberTable } from "./member-table.js";
import type { State } from "./plot.js";

const POLL_MS = 2_000;
const TIMEOUT_MS = 4_000;
const EVENTS_SHOWN = 8;
const SIGNS = { good: "✓", warn: "!", bad: "✕" };

export function Cluster() {
  const loaded = useLoad("cluster", load, { everyMs: POLL_MS });
  return <Await of={loaded}>{(state) => <Overview state={loaded.error ? outdated(state) : state} />}</Await>;
}

/** Replaces the verdict after a failed poll, so that a stale one is not the page's headline. */
function outdated(state: State): State {
  const detail = `These figures are from ${clock(state.stampMs)}.`;
  return { ...state, level: "warn", text: "The state of the cluster is unknown.", detail };
}

async function load(signal: AbortSignal, previous: State | undefined): Promise<State> {
  return merged(previous, await call("cluster", { since: previous?.stampMs ?? 0 }, signal, TIMEOUT_MS));
}

function Overview({ state }: { state: State }) {
  const { backup, detail, findings, level, marks, store, text } = state;
  return (
    <div class="cluster">
      <div class="verdict">
        <span class={`sign ${level}`} aria-hidden="true">
          {SIGNS[level]}
        </span>
        <p role="status">{text}</p>
        <p class="muted">{detail}</p>
      </div>
      <div class="cluster-main stack">
        <MemberTable state={state} />
        <Charts state={state} />
      </div>
      <div class="cluster-side stack">
        {findings.length > 0 && <Findings findings={findings} />}
        <Panel title="Store">
          {store === null ? <Empty>No member with data answers.</Empty> : <Store {...store} />}
        </Panel>
        <Panel title="Backup">
          {backup === null ? <Empty>No member reports a continuous backup.</Empty> : <Backup {...backup} />}
        </Panel>
        <Panel title="Events">
          <Events marks={marks} />
        </Panel>
      </div>
    </div>
  );
}

function Findings({ findings }: Pick<State, "findings">) {
  return (
    <section class="panel findings" aria-label="What to do">
      {findings.map(({ about, advice, level, reason, title }) => (
        <div key={title} class={`finding ${level}`}>
          <h2>{about === null ? title.charAt(0).toUpperCase() + title.slice(1) : title}</h2>
          <p>
            <WithCommands text={reason} />
          </p>
          <p class="muted">
            <WithCommands text={advice} />
          </p>
        </div>
      ))}
    </section>
  );
}

function WithCommands({ text }: { text: string }) {
  const parts = text.split("`");
  return (
    <>
      {parts.map((part, at) =>
        at % 2 === 1 ? <Command key={at}>{part}</Command> : <Escaped key={at} text={part} />,
      )}
    </>
  );
}

function Store({ historyBytes, keepMs, keys, revision, storeBytes, syncMode }: NonNullable<State["store"]>) {
  const percent = storeBytes === 0 ? 0 : Math.round((100 * historyBytes) / storeBytes);
  return (
    <>
      <Facts of={{ Keys: number(keys), Revision: number(revision) }} />
      <div class="history">
        <p>
          {storeBytes === 0
            ? "The store is small, or not measured yet."
            : `History is ${percent} % of ${size(storeBytes)}.`}
        </p>
        <progress max={100} value={percent} aria-label="The share of history" />
        <p class="muted">
          {keepMs === 0 ? "Old versions are kept forever." : `Old versions are kept for ${duration(keepMs)}.`}
        </p>
        <p class="muted">FSM_SYNC_MODE is {syncMode}. The log is always synced.</p>
      </div>
    </>
  );
}

function Backup({ lagMs, location, promise, revision }: NonNullable<State["backup"]>) {
  const lag = lagMs < 1000 ? "0 s" : duration(lagMs);
  return (
    <>
      <Facts
        of={{
          Lag: lag,
          "Restorable revision": revision === null ? "none known" : number(revision),
          Verified: promise?.verifiedMs ? time(promise.verifiedMs) : "never",
        }}
      />
      <p class="backup-location muted">
        <Escaped text={location} />
      </p>
    </>
  );
}

function Events({ marks }: Pick<State, "marks">) {
  if (marks.length === 0) return <Empty>Nothing has happened in the last ten minutes.</Empty>;
  return (
    <ol class="events">
      {marks.slice(0, EVENTS_SHOWN).map(({ kind, second, text }, at) => (
        <li key={at} class={kind}>
          <time class="muted">{clock(second * 1000)}</time>
          <span>{text}</span>
        </li>
      ))}
      {marks.length > EVENTS_SHOWN && <li class="muted">The curves show the earlier events.</li>}
    </ol>
  );
}
