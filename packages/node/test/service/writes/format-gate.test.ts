import { mock } from "node:test";
import { stopClock } from "@raftkv/kit";
import { expect } from "chai";
import { NO_SESSION } from "@raftkv/fsm";
import { singleKey } from "@raftkv/base";
import type { Command } from "@raftkv/fsm";
import { FormatGate } from "../../../dist/service/writes/format-gate.js";
import type { LogProposal } from "../../../dist/group/writes/log-proposal.js";
import { logProposal } from "../../support/proposals.js";
import { soleLeader } from "../../support/sole-leader.js";

// NEW needs log format 6, and OLD does not. Each test starts in format 5, with members that all support format 6.
const NEW: Command = { kind: "increment", key: Buffer.from("n"), by: 1, ttlMs: 0 };
const OLD: Command = { kind: "delete", range: singleKey(Buffer.from("n")), wantPrevious: false };
const HOUR_MS = 3_600_000;

describe("FormatGate (F10)", () => {
  let group: { leads: boolean; isCaughtUpLeader: boolean; formatOfAll: number | null };
  let settings: { logFormat: number };
  let gate: FormatGate;
  const names = new Map<LogProposal, string>();
  let seen: string[];

  const leader = soleLeader();
  let hasStore: boolean;

  beforeEach(() => {
    hasStore = true;
    group = { leads: true, isCaughtUpLeader: true, formatOfAll: 6 };
    settings = { logFormat: 5 };
    seen = [];
    const { machine, serving } = leader();
    for (const name of ["leads", "isCaughtUpLeader", "formatOfAll"] as const)
      mock.getter(serving.group, name, () => group[name]);
    const inForce = machine.settings;
    mock.getter(machine, "settings", () => ({ ...inForce, ...settings }));
    gate = new FormatGate(
      () => (hasStore ? serving : { ...serving, store: null }),
      (proposal) => seen.push(names.get(proposal) ?? ""),
    );
  });

  /** Submits a write. `seen` gets its name when it is admitted, or its name and the code when it is refused. */
  function pass(
    name: string,
    command: Command,
    expiresAtMs = Infinity,
    more: Partial<LogProposal> = {},
  ): LogProposal {
    const refused: LogProposal["refused"] = ({ code }) => seen.push(`${name} ${code}`);
    const proposal = logProposal({ command, expiresAtMs, refused, ...more });
    names.set(proposal, name);
    gate.pass(proposal);
    return proposal;
  }

  it("queues commands of a newer format until the format is raised, and admits them in order", () => {
    pass("first", NEW);
    pass("old", OLD);
    gate.tick(performance.now() + HOUR_MS);
    expect(seen).to.deep.equal(["old"]);
    settings.logFormat = 6;
    pass("second", NEW);
    expect(seen).to.deep.equal(["old", "first", "second"]);
  });

  it("does not keep the frame that a waiting write arrived in (C7)", () => {
    const frame = Buffer.alloc(100_000, "n");
    const { command } = pass("new", { kind: "increment", key: frame.subarray(0, 1), by: 1, ttlMs: 0 });
    const { key } = command as Extract<Command, { kind: "increment" }>;
    expect(Buffer.from(key).toString()).to.equal("n");
    expect(key.buffer).to.not.equal(frame.buffer);
  });

  it("refuses at once while a member is older", () => {
    group.formatOfAll = 5;
    pass("new", NEW);
    expect(seen).to.deep.equal(["new NOT_UPGRADED"]);
  });

  it("refuses the access type append while a member runs 0.2.0, and lets older commands pass", () => {
    const permission = { access: "append", range: singleKey(Buffer.from("n")) } as const;
    const allow: Command = { kind: "authChange", change: { kind: "roleAllow", name: "r", permission } };
    settings.logFormat = 6;
    pass("allow", allow);
    pass("new", NEW);
    settings.logFormat = group.formatOfAll = 7;
    pass("later", allow);
    expect(seen).to.deep.equal(["allow NOT_UPGRADED", "new", "later"]);
  });

  it("does not refuse while a restarted leader has yet to apply the entry that raised the format", () => {
    [group.formatOfAll, group.isCaughtUpLeader] = [null, false];
    pass("new", NEW);
    gate.tick(performance.now() + HOUR_MS);
    // A member may have been upgraded since this node last met it.
    group.formatOfAll = 5;
    gate.tick(performance.now() + HOUR_MS);
    expect(seen).to.deep.equal([]);
    [settings.logFormat, group.isCaughtUpLeader] = [6, true];
    gate.tick(performance.now() + HOUR_MS);
    expect(seen).to.deep.equal(["new"]);
  });

  it("refuses after a wait, and before the write's deadline, if a member's format stays unknown", () => {
    group.formatOfAll = null;
    const clock = stopClock();
    pass("patient", NEW);
    pass("hurried", NEW, clock.nowMs + 100);
    gate.tick(50);
    expect(seen).to.deep.equal([]);
    gate.tick(99);
    expect(seen).to.deep.equal(["hurried NOT_UPGRADED"]);
    gate.tick(HOUR_MS);
    expect(seen.at(-1)).to.equal("patient NOT_UPGRADED");
  });

  it("bounds its queue, but still admits what every version understands (C2)", () => {
    pass("large", NEW, Infinity, { bytes: 2 ** 30 });
    pass("new", NEW);
    pass("of a user", OLD, Infinity, { envelope: { ...NO_SESSION, user: 2 } });
    pass("old", OLD);
    expect(seen).to.deep.equal(["new OVERLOADED", "of a user OVERLOADED", "old"]);
  });

  it("refuses at once on a leader without a store", () => {
    hasStore = false;
    pass("new", NEW);
    expect(seen).to.deep.equal(["new UNAVAILABLE"]);
  });

  it("refuses a write at its own deadline if the raise has not come by then", () => {
    const deadlineMs = performance.now() + HOUR_MS;
    pass("first", NEW, deadlineMs + 1);
    pass("second", NEW, deadlineMs);
    gate.tick(deadlineMs - 1);
    expect(seen).to.deep.equal([]);
    gate.tick(deadlineMs);
    expect(seen).to.deep.equal(["second UNAVAILABLE"]);
  });

  it("passes waiting writes on after losing leadership, so that admission can redirect them", () => {
    pass("new", NEW);
    group.leads = false;
    gate.tick(performance.now());
    expect(seen).to.deep.equal(["new"]);
  });
});
