import { Holders } from "./holders.js";
import { useCall } from "./parts/calls.js";
import type { Result } from "./parts/calls.js";
import { number, size } from "./parts/format.js";
import { Await, Empty, Panel, Table } from "./parts/notices.js";
import { useSession } from "./parts/session.js";
import { Escaped } from "./parts/text.js";

const ATTEMPTS = <span class="muted">Refused and repeated attempts count too.</span>;

export function Clients() {
  return useSession().isRoot ? <Loads /> : <Empty>Only root may see the clients.</Empty>;
}

function Loads() {
  const loads = useCall("clients", {}, { everyMs: 2_000 });
  return (
    <Await of={loads}>
      {({ missing, recent, seconds, totals }) => (
        <div class="stack">
          {missing.length > 0 && (
            <p class="notice" role="status">
              The clients of {missing.join(", ")} are missing.
            </p>
          )}
          <Panel title="Requests now, per second" actions={ATTEMPTS}>
            {seconds === null ? <Empty>Measuring…</Empty> : <Rows loads={recent} seconds={seconds} />}
          </Panel>
          <Holders recent={recent} seconds={seconds} />
          <Panel title="Requests since the members started" actions={ATTEMPTS}>
            <Rows loads={totals} seconds={1} />
          </Panel>
        </div>
      )}
    </Await>
  );
}

const HEADINGS = [
  "Client",
  "User|wide-only",
  "Address",
  "Writes|number count",
  "Reads|number count",
  "Received|number fixed wide-only",
  "Sent|number fixed wide-only",
];

function Rows({ loads, seconds }: { loads: Result<"clients">["totals"]; seconds: number }) {
  if (loads.length === 0) return <Empty>No client has made a request.</Empty>;
  return (
    <Table headings={HEADINGS}>
      {loads.map(({ address, bytesIn, bytesOut, name, reads, user, writes }) => (
        <tr key={JSON.stringify([user, name, address])}>
          <td>{name === null ? <span class="muted">All others</span> : <Escaped text={name} />}</td>
          <td class="cut wide-only">{user !== null && <Escaped text={user} />}</td>
          <td class="mono cut">{address}</td>
          <td class="number">{number(Math.ceil(writes / seconds))}</td>
          <td class="number">{number(Math.ceil(reads / seconds))}</td>
          <td class="number wide-only">{size(bytesIn / seconds)}</td>
          <td class="number wide-only">{size(bytesOut / seconds)}</td>
        </tr>
      ))}
    </Table>
  );
}
