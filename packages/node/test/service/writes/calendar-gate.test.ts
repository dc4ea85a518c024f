// An append to a stream needs a timestamp, so it waits until a new leader has settled the cluster's time.
import { expect } from "chai";
import { NO_SESSION } from "@raftkv/fsm";
import type { Command } from "@raftkv/fsm";
import { CalendarGate } from "../../../dist/service/writes/calendar-gate.js";
import type { ServingGroup } from "../../../dist/group/serving.js";
import type { ClientProposal } from "../../../dist/group/writes/client-proposal.js";

const NAME = Buffer.from("name");
const PUT: Command = { kind: "put", key: NAME, value: NAME, lease: 0, wantPrevious: false };
const APPEND: Command = {
  kind: "append",
  name: NAME,
  records: NAME,
  matchSeq: null,
  fence: NAME,
  timestampMs: null,
};

describe("CalendarGate (F11)", () => {
  it("queues an append and all later writes, except lease renewals, until the time is settled (F5)", () => {
    const time = { isSettled: false, nowMs: () => 7 };
    const serving = { group: { leads: true, hasData: true, time } } as unknown as ServingGroup;
    const [admitted, refused]: [Command[], string[]] = [[], []];
    const gate = new CalendarGate(
      () => serving,
      ({ command }) => void admitted.push(command),
    );
    const pass = (command: Command, expiresAtMs = 100): void => {
      const hooks = { refused: ({ code }: { code: string }) => refused.push(code) };
      gate.pass({
        command,
        envelope: NO_SESSION,
        bytes: 1,
        expiresAtMs,
        ...hooks,
      } as unknown as ClientProposal);
    };
    const renewal: Command = { kind: "leaseKeepAlive", leases: [1] };
    for (const command of [PUT, APPEND, PUT, renewal]) pass(command);
    // This append's deadline passes while it waits.
    pass(APPEND, 10);
    gate.tick(50);
    expect([admitted.splice(0), refused]).to.deep.equal([[PUT, renewal], ["OVERLOADED"]]);
    // The next tick admits the queue in order, and stamps the appends.
    time.isSettled = true;
    pass(APPEND);
    expect(admitted, "no write overtakes those that wait for the next tick").to.deep.equal([]);
    gate.tick(60);
    const stamped = { ...APPEND, timestampMs: 7 };
    expect(admitted.splice(0)).to.deep.equal([stamped, PUT, stamped]);
    const nested = (append: object): Command =>
      ({
        kind: "txn",
        compares: [],
        then: [PUT, append, PUT],
        else: [{ kind: "txn", compares: [], then: [], else: [append] }],
      }) as Command;
    pass(nested(APPEND));
    expect(admitted, "in every branch").to.deep.equal([nested(stamped)]);
  });
});
