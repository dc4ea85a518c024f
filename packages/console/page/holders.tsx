import { useCall } from "./parts/calls.js";
import type { Result } from "./parts/calls.js";
import { number, size } from "./parts/format.js";
import { Await, Empty, Panel, Table } from "./parts/notices.js";
import { Escaped } from "./parts/text.js";

type Loads = Pick<Result<"clients">, "recent" | "seconds">;
type Quota = Result<"holders">["quotas"][number];

const KINDS = ["connections", "sessions", "watches", "leases", "streams"] as const;
const HOLDER_HEADINGS = [
  "Holder",
  "Connections|number fixed",
  "Sessions|number count wide-only",
  "Watches|number count",
  "Leases|number count",
  "Streams|number count wide-only",
];
const QUOTA_HEADINGS = ["For", "Limit", "Used|number count", "Quota|number count"];
const LIMIT_NAMES: Readonly<Record<string, string>> = {
  requestsPerSecond: "requests a second",
  bytesPerSecond: "written bytes a second",
};

export function Holders(loads: Loads) {
  const call = useCall("holders", {}, { everyMs: 2_000 });
  return (
    <Await of={call}>
      {({ holders, missing, quotas }) => (
        <>
          <Panel title="Who holds what">
            {missing.length > 0 && (
              <p class="notice" role="status">
                The connections and watches at {missing.join(", ")} are missing.
              </p>
            )}
            {holders.length === 0 ? (
              <Empty>No client holds anything.</Empty>
            ) : (
              <Table headings={HOLDER_HEADINGS}>
                {holders.map((row) => (
                  <tr key={JSON.stringify([row.user, row.name, row.address])}>
                    <td>
                      <Escaped text={row.user ?? `${row.name}, ${row.address}`} />
                    </td>
                    {KINDS.map((kind) => (
                      <td
                        key={kind}
                        class={kind === "sessions" || kind === "streams" ? "number wide-only" : "number"}
                      >
                        {number(row[kind])}
                      </td>
                    ))}
                  </tr>
                ))}
              </Table>
            )}
          </Panel>
          <Panel title="Quotas">
            {quotas.length === 0 ? (
              <Empty>No quota is set.</Empty>
            ) : (
              <Table headings={QUOTA_HEADINGS}>{quotas.flatMap((quota) => quotaRows(quota, loads))}</Table>
            )}
          </Panel>
        </>
      )}
    </Await>
  );
}

function quotaRows({ limits, name, scope, used }: Quota, { recent, seconds }: Loads) {
  const own = recent.filter(({ user }) => user === name);
  const perSecond = (counts: number[]) =>
    seconds === null ? undefined : Math.ceil(counts.reduce((sum, count) => sum + count, 0) / seconds);
  const uses: Readonly<Record<string, number | undefined>> = {
    ...used,
    requestsPerSecond: perSecond(own.map(({ reads, writes }) => reads + writes)),
    bytesPerSecond: perSecond(own.map(({ bytesIn }) => bytesIn)),
  };
  return Object.entries(limits).map(([limit, max]) => {
    const [use, shown] = [uses[limit], limit.startsWith("bytes") ? size : number];
    return (
      <tr key={JSON.stringify([scope, name, limit])}>
        <td class="cut">
          {scope} <Escaped text={name} />
        </td>
        <td>{LIMIT_NAMES[limit] ?? limit}</td>
        <td class="number">{use === undefined ? "" : shown(use)}</td>
        <td class="number">{shown(max)}</td>
      </tr>
    );
  });
}
