// The form that reverts a period's changes under a prefix. The node parses the times, and `Undo` does the rest.
import { call, useAction } from "../parts/calls.js";
import { time, zone } from "../parts/format.js";
import { Panel, Problem, ask, onSubmit } from "../parts/notices.js";
import { Name } from "../parts/text.js";
import { Undo } from "./undo.js";

export function Revert({ closed, prefix }: { prefix: string; closed: string }) {
  const { error, isBusy, run } = useAction();
  const check = onSubmit(({ by = "", since = "", until = "" }) =>
    run(async () => {
      const period = ({ sinceMs = Date.now(), untilMs = Date.now() }) =>
        call("period", { since, until: until.trim(), sinceZone: zone(sinceMs), untilZone: zone(untilMs) });
      // The first call parses the times with today's UTC offset. The second uses the offsets that applied at those
      // times, which differ if daylight saving has begun or ended since.
      const { sinceMs, span, untilMs } = await period(await period({}));
      const changes = `the changes from ${time(sinceMs)} to ${time(untilMs)}`;
      ask(
        <Undo
          question={`Revert ${changes}?`}
          what={`the revert of ${changes}`}
          page={(at, signal) => call("revert", { prefix, by: by.trim(), ...span, ...at }, signal)}
        />,
      );
    }),
  );
  return (
    <Panel title="Revert changes" closed={closed}>
      <form class="form" onSubmit={check}>
        <p>
          This returns every key {prefix !== "" && ["under ", <Name bytes={prefix} />]} to what it was before
          the changes of a period. Later changes, locks, queues and streams stay. Times are in UTC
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
        </div>
        <Problem error={error} />
      </form>
    </Panel>
  );
}
