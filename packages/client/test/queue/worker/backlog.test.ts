import { expect } from "chai";
import { Claims } from "../../../dist/queue/claims.js";
import { Layout, entryName } from "../../../dist/queue/layout.js";
import { Backlog } from "../../../dist/queue/worker/backlog.js";
import { fakeCluster } from "../../support/fake-cluster.js";
import { withFakeNodes } from "../../support/help.js";

// `Backlog` is a worker's cache of the unclaimed jobs of all priorities. A job's name holds its priority and due time.

const LAYOUT = new Layout("q");
const NOW_MS = 100;
const normal = (dueMs: number) => entryName(dueMs, 1, "0".repeat(16));
const high = (dueMs: number) => `high/${normal(dueMs)}`;

/** Returns a backlog that has read one page of each priority's jobs. */
async function backlogOf(names: string[], { pageSize = 100 } = {}): Promise<Backlog> {
  const client = await (await fakeCluster()).connect();
  for (const name of names) await client.put(LAYOUT.due + name, "");
  const getRange = client.getRange.bind(client);
  client.getRange = (range) => getRange(range, { limit: pageSize });
  const backlog = new Backlog({ client, layout: LAYOUT }, new Claims(LAYOUT, 1, []));
  await Promise.all(backlog.read(1, NOW_MS, {}));
  return backlog;
}

describe("Backlog (C17)", () => {
  withFakeNodes();

  it("gives the next due time that lies in the future", async () => {
    const backlog = await backlogOf([high(NOW_MS), normal(NOW_MS + 5)]);
    expect(backlog.nextDueMs(NOW_MS)).to.equal(NOW_MS + 5);
  });

  it("counts no normal job while an urgent one may be unread", async () => {
    const names = [high(1), high(2), high(3), normal(1)];
    expect((await backlogOf(names)).countDue(NOW_MS)).to.equal(4);
    expect((await backlogOf(names, { pageSize: 2 })).countDue(NOW_MS)).to.equal(2);
  });

  it("shows up to the wanted number of due and admitted jobs, urgent ones first", async () => {
    const backlog = await backlogOf([high(2), high(NOW_MS + 1), normal(1), normal(3)]);
    const peek = (count: number, refused = "") =>
      backlog
        .peek({ count, among: 0, due: 3, nowMs: NOW_MS }, ({ name }) => name !== refused)
        .map(({ name }) => name);
    expect(peek(9)).to.deep.equal([high(2), normal(1), normal(3)]);
    expect(peek(2)).to.deep.equal([high(2), normal(1)]);
    expect(peek(2, normal(1))).to.deep.equal([high(2), normal(3)]);
  });
});
