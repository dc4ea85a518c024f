import { useCall } from "../parts/calls.js";
import type { Result } from "../parts/calls.js";
import { number, size } from "../parts/format.js";
import { Await, Command, Table } from "../parts/notices.js";
import { hrefOf } from "../parts/route.js";
import { Text } from "../parts/text.js";

const ROWS_MAX = 30;
const HEADINGS = ["Folder", "Keys|number count", "Live|number narrow", "History|number narrow"];

/**
 * Lists the largest folders under a prefix. Unlike the key list, it includes folders that exist only in the history.
 */
export function Sizes({ prefix }: { prefix: string }) {
  const sizes = useCall("folderSizes", { prefix });
  return (
    <Await of={sizes}>
      {({ folders, isEstimate, total }) => (
        <>
          <Table headings={HEADINGS}>
            {folders.slice(0, ROWS_MAX).map(({ name, ...figures }) => (
              <tr key={name}>
                <td class="cut">
                  {name === "" ? (
                    <span class="muted">In no folder</span>
                  ) : (
                    <a class="mono folder" href={hrefOf("keys", { prefix: prefix + name })}>
                      <Text bytes={name} />
                    </a>
                  )}
                </td>
                <Figures {...figures} />
              </tr>
            ))}
            <tr>
              <td>{folders.length > ROWS_MAX ? "Total, with the smaller folders" : "Total"}</td>
              <Figures {...total} />
            </tr>
          </Table>
          {isEstimate && (
            <p class="muted padded">
              These figures are estimates. To count everything: <Command>raftkv kv usage --exact</Command>
            </p>
          )}
        </>
      )}
    </Await>
  );
}

function Figures({ keys, liveBytes, oldBytes }: Result<"folderSizes">["total"]) {
  return (
    <>
      <td class="number">{number(keys)}</td>
      <td class="number">{size(liveBytes)}</td>
      <td class="number">{size(oldBytes)}</td>
    </>
  );
}
