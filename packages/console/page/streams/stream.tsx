import { call, useCall, useLoad } from "../parts/calls.js";
import type { Result } from "../parts/calls.js";
import { counted, duration, number, size, time } from "../parts/format.js";
import { Await, Crumbs, Empty, Facts, Pager, Panel, Table } from "../parts/notices.js";
import { countIn, hrefOf } from "../parts/route.js";
import type { Params } from "../parts/route.js";
import { Text, Value } from "../parts/text.js";
import { Consumers } from "./consumers.js";

/** Follows the stream live unless the route has `before`. Opening a record sets it, so that the rows stop moving. */
export function Stream({ name, params }: { name: string; params: Params }) {
  const before = countIn(params["before"]);
  const seq = params["seq"] === undefined ? null : countIn(params["seq"]);
  const loaded = useLoad<Result<"records">>(
    [name, before],
    async (signal, previous) => {
      const page = await call("records", { name, before, known: previous?.state ?? "" }, signal);
      return { ...page, records: page.records ?? previous?.records ?? [] };
    },
    { everyMs: before === 0 ? 1_000 : 5_000 },
  );
  const stream = loaded.data?.stream ?? null;
  const here = { name, before: String(before === 0 ? (stream?.next ?? 0) : before) };
  const title = (
    <Crumbs list="Streams">
      <Text bytes={name} />
    </Crumbs>
  );
  const toggle = stream !== null && stream.next > 0 && (
    <>
      {before === 0 && loaded.error === null && <span class="badge good live">live</span>}
      <a class="button" href={hrefOf("streams", before === 0 ? here : { name })}>
        {before === 0 ? "Pause" : "Follow"}
      </a>
    </>
  );
  return (
    <div class={seq === null ? "split" : "split open"}>
      <Panel title={title} actions={toggle}>
        <Await of={loaded}>
          {(page) => {
            const records = page.records ?? [];
            if (stream === null) return <Empty>This stream does not exist.</Empty>;
            const oldest = records.at(-1)?.seq ?? stream.first;
            const older = oldest > stream.first ? oldest : null;
            return (
              <>
                <Facts of={factsOf(stream)} />
                {records.length === 0 ? (
                  <Empty>There are no records here.</Empty>
                ) : (
                  <Table headings={["Number|fixed", "Time|time wide-only", "Body", "Size|number narrow"]}>
                    {records.map((record) => (
                      <tr key={record.seq} class={record.seq === seq ? "chosen" : undefined}>
                        <td>
                          <a href={hrefOf("streams", { ...here, seq: String(record.seq) })}>{record.seq}</a>
                        </td>
                        <td class="muted wide-only">{time(record.timestampMs)}</td>
                        <td class="mono cut">
                          <Text bytes={record.preview} of={record.bytes} />
                        </td>
                        <td class="number muted">{size(record.bytes)}</td>
                      </tr>
                    ))}
                  </Table>
                )}
                <Pager view="streams" params={{ name }} by="before" next={older} labels={["", "Older"]} />
              </>
            );
          }}
        </Await>
      </Panel>
      <div class="stack">
        {seq !== null && <StreamRecord name={name} seq={seq} closed={hrefOf("streams", here)} />}
        {loaded.data?.stream !== null && <Consumers name={name} />}
      </div>
    </div>
  );
}

function factsOf(stream: NonNullable<Result<"records">["stream"]>) {
  const { bytes, fence, first, keepBytes, keepMs, keepRecords, next } = stream;
  const limits = [
    keepMs && duration(keepMs),
    keepBytes && size(keepBytes),
    keepRecords && counted(keepRecords, "record"),
  ];
  return {
    Records: number(next - first),
    Size: size(bytes),
    "First number": first,
    Keeps: limits.filter(Boolean).join(", ") || "everything",
    ...(fence === "" ? {} : { Fence: <Text bytes={fence} /> }),
  };
}

function StreamRecord({ closed, name, seq }: { name: string; seq: number; closed: string }) {
  const loaded = useCall("record", { name, seq });
  return (
    <Panel title={`Record ${seq}`} closed={closed} asked={String(seq)}>
      <Await of={loaded}>
        {({ body, headers, timestampMs }) => (
          <>
            <Facts of={{ Appended: time(timestampMs) }} />
            {headers.length > 0 && (
              <Table headings={["Header", "Value"]}>
                {headers.map((pair) => (
                  <tr>
                    {pair.map((bytes) => (
                      <td class="mono">
                        <Text bytes={bytes} />
                      </td>
                    ))}
                  </tr>
                ))}
              </Table>
            )}
            <Value bytes={body} />
          </>
        )}
      </Await>
    </Panel>
  );
}
