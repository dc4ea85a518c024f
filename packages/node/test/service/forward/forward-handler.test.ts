import type { Command } from "@raftkv/fsm";
import { expect } from "chai";
import { NO_SESSION } from "@raftkv/fsm";
import { ForwardHandler } from "../../../dist/service/forward/forward-handler.js";
import type { LogProposal } from "../../../dist/group/writes/log-proposal.js";
import { twoUsers } from "../../auth/two-users.js";
import { followerGroup, forwardingOptions } from "../../support/forwarding-member.js";
import { put } from "../../support/service-calls.js";

// `ForwardHandler` executes the writes that another member forwards. A write's "envelope" names its user (3 is ann, 0
// is anonymous) and its client, by label or number. `hasStamps` says whether the log records the authors of changes.

/** Returns the envelope with which a write is admitted, or the code of its refusal. */
function forward({
  command = put("k"),
  user = 3,
  client = 0 as number | string,
  leads = true,
  hasStamps = true,
  serves = true,
}): unknown {
  let outcome: unknown;
  const serving = {
    group: { ...followerGroup(), leads },
    calls: "all" as const,
    data: { replica: { users: twoUsers(), machine: { past: { hasStamps } } } },
  };
  const handler = new ForwardHandler(
    forwardingOptions({
      serving: () => (serves ? serving : null),

      admission: { admit: ({ envelope }: LogProposal) => (outcome = envelope) },
    }),
    { closed: false, result() {}, reply() {}, refused: (_id, { code }) => (outcome = code) },
  );
  handler.write(1, command, { ...NO_SESSION, user, client }, 0);
  return outcome;
}

describe("ForwardHandler", () => {
  it("refuses the leader's own commands, and everything while it does not serve", () => {
    const commands: Command[] = [
      { kind: "clock" },
      { kind: "settingsChange", settings: {} },
      { kind: "expire", keys: [] },
    ];
    for (const command of commands) expect(forward({ command })).to.equal("INVALID_ARGUMENT");
    expect(forward({ serves: false })).to.equal("UNAVAILABLE");
  });

  it("refuses an anonymous write only as the leader", () => {
    expect(forward({ user: 0 })).to.equal("UNAUTHENTICATED");
    expect(forward({ user: 0, leads: false })).to.include({ user: 0 });
  });

  it("drops a client's label until the log can hold it (F10)", () => {
    expect(forward({ client: "app" })).to.include({ client: "app" });
    expect(forward({ client: "app", hasStamps: false })).to.include({ client: 0 });
    expect(forward({ client: 7, hasStamps: false })).to.include({ client: 7 });
  });
});
