import { expect } from "chai";
import { NO_SESSION } from "@raftkv/fsm";
import { ForwardHandler } from "../../../dist/service/forward/forward-handler.js";
import type { LogProposal } from "../../../dist/group/writes/log-proposal.js";
import { twoUsers } from "../../auth/two-users.js";
import { standIn } from "../../support/stand-in.js";

// `ForwardHandler` executes the writes that another member forwards. A write's "envelope" names its user (3 is ann, 0
// is anonymous) and its client, by label or number. `hasStamps` says whether the log records the authors of changes.

/** Returns the envelope with which a write is admitted, or the code of its refusal. */
function forward({
  kind = "leaseRevoke",
  user = 3,
  client = 0 as number | string,
  leads = true,
  hasStamps = true,
  serves = true,
}): unknown {
  let outcome: unknown;
  const serving = {
    group: { leads },
    data: { replica: { users: twoUsers(), machine: { past: { hasStamps } } } },
  };
  const handler = new ForwardHandler(
    standIn({
      serving: () => (serves ? serving : null),
      whyNot: () => "",
      admission: { admit: ({ envelope }: LogProposal) => (outcome = envelope) },
    }),
    standIn({ refused: (_id: number, { code }: { code: string }) => (outcome = code) }),
  );
  handler.write(1, standIn({ kind, lease: 1 }), { ...NO_SESSION, user, client }, 0);
  return outcome;
}

describe("ForwardHandler", () => {
  it("refuses the leader's own commands, and everything while it does not serve", () => {
    for (const kind of ["clock", "settingsChange", "expire"])
      expect(forward({ kind })).to.equal("INVALID_ARGUMENT");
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
