import { useCall } from "../parts/calls.js";
import { number, size, time } from "../parts/format.js";
import { Await, Command, Empty, Pager, Panel, Search, Table } from "../parts/notices.js";
import { go, hrefOf } from "../parts/route.js";
import type { Params } from "../parts/route.js";
import { useSession } from "../parts/session.js";
import { Text } from "../parts/text.js";
import { Stream } from "./stream.js";

export function Streams({ params }: { params: Params }) {
  const { name } = params;
  return name === undefined ? (
    <StreamList params={params} />
  ) : (
    <Stream key={name} name={name} params={params} />
  );
}

function StreamList({ params: { after = "", prefix = "" } }: { params: Params }) {
  const { isRoot } = useSession();
  const loaded = useCall("streams", { prefix, after }, { everyMs: 2_000 });
  const filter = (
    <Search
      label="Beginning of a name"
      value={prefix}
      onSearch={(typed) => go("streams", { prefix: typed })}
    />
  );
  return (
    <Panel title="Streams" actions={filter}>
      <Await of={loaded}>
        {({ more, streams }) =>
          streams.length === 0 && after === "" ? (
            <Empty>
              No stream {isRoot ? "" : "that you may read "}was found. To create one:{" "}
              <Command>echo hello | raftkv stream append events</Command>
            </Empty>
          ) : (
            <>
              <Table
                headings={[
                  "Name",
                  "Records|number fixed",
                  "Size|number narrow",
                  "Last append|number time wide-only",
                ]}
              >
                {streams.map(({ bytes, first, lastTimestampMs, name, next }) => (
                  <tr key={name}>
                    <td class="mono cut">
                      <a href={hrefOf("streams", { name })}>
                        <Text bytes={name} />
                      </a>
                    </td>
                    <td class="number">{number(next - first)}</td>
                    <td class="number">{size(bytes)}</td>
                    <td class="number muted wide-only">
                      {lastTimestampMs === 0 ? "never" : time(lastTimestampMs)}
                    </td>
                  </tr>
                ))}
              </Table>
              <Pager
                view="streams"
                params={{ prefix, after }}
                by="after"
                next={more ? (streams.at(-1)?.name ?? null) : null}
              />
            </>
          )
        }
      </Await>
    </Panel>
  );
}
