// The form that reverts a period's changes under a prefix. The node parses the times, and `Undo` does the rest.
import { useState } from "preact/hooks";
import { call, useAction } from "../parts/calls.js";
import type { Result } from "../parts/calls.js";
import { time, zone } from "../parts/format.js";
import { Panel, Problem, onSubmit } from "../parts/notices.js";
import { Text } from "../parts/text.js";
import { Undo } from "./undo.js";

export function Revert({
  closed,
  onChanged,
  prefix,
}: {
  prefix: string;
  closed: string;
  onChanged: () => void;
}) {
  const { error, isBusy, run } = useAction();
  const [asked, ask] = useState<(Result<"period"> & { by: string }) | null>(null);
  const check = onSubmit(({ by = "", since = "", until = "" }) =>
    run(async () => {
      const period = ({ sinceMs = Date.now(), untilMs = Date.now() }) =>
        call("period", { since, until: until.trim(), sinceZone: zone(sinceMs), untilZone: zone(untilMs) });
      // The first call parses the times with today's UTC offset. The second uses the offsets that applied at those
      // times, which differ if daylight saving has begun or ended since.
      ask({ ...(await period(await period({}))), by: by.trim() });
    }),
  );
  return (
    <Panel title="Revert changes">
      <form class="form" onSubmit={check}>
        <p>
          This returns every key{" "}
          {prefix !== "" && (
            <>
              under{" "}
              <span class="mono">
                <Text bytes={prefix} />
              </span>
            </>
          )}{" "}
          to what it was before the changes of a period. Later changes, locks, queues and streams stay. Times
          are in UTC
          {zone(Date.now())} unless they name a zone.
        </p>
        <label>
          Since
          <input name="since" placeholder="10m, 09:41 or a pasted time" required />
        </label>
        <label>
          Until
          <input name="until" placeholder="Now" />
        </label>
        <label>
          By user, client name or address
          <input name="by" placeholder="Anybody" autocapitalize="off" />
        </label>
        <div class="bar">
          <button class="primary" disabled={isBusy}>
            Check…
          </button>
          <a class="button" href={closed}>
            Close
          </a>
        </div>
        <Problem error={error} />
      </form>
      {asked !== null && (
        <Undo
          question={`Revert the changes from ${time(asked.sinceMs)} to ${time(asked.untilMs)}?`}
          page={(at, signal) => call("revert", { prefix, by: asked.by, ...asked.span, ...at }, signal)}
          onClose={() => (ask(null), onChanged())}
        />
      )}
    </Panel>
  );
}
