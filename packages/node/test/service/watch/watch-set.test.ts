import { expect } from "chai";
import { WatchSet } from "../../../dist/service/watch/watch-set.js";
import type { EventForm, WatchParameters } from "../../../dist/service/watch/watcher.js";
import { standIn } from "../../support/stand-in.js";

// A `WatchSet` is a group of watches whose events go to one receiver. `open` returns the current revision, or a
// refusal. `begun` has the watches that it started on the fake node, each with the callbacks (`form`) that the node
// would call.

/**
 * Builds a set on a node that has published revision 5, and has acknowledged a write at 7. In `events`, 1 and -1 are
 * changes of the number of watches.
 */
function newSet() {
  const events: unknown[] = [];
  const begun: (WatchParameters & { state: string; form: EventForm })[] = [];
  const watches = {
    publishedRevision: 5,
    isDelivering: false,
    denialOf: (): object | null => null,
    whyNot: () => null,
    whyNoRoom: () => null,
    cancel: (id: number) => events.push(`cancel ${id}`),
    begin(parameters: WatchParameters, _sink: unknown, form: EventForm) {
      begun.push({ ...parameters, state: "live", form });
      return begun.at(-1);
    },
  };
  const note = (event: string) => () => events.push(event);
  const set = new WatchSet(
    standIn({
      watches,
      answered: { revision: 7 },
      whyNoMore: () => null,
      onCount: (change: number) => events.push(change),
      onDenied: note("audited"),
      onClosed: note("closed"),
    }),
    standIn({ tell: note("told"), compacted: note("compacted"), denied: note("denied") }),
  );
  return {
    begun,
    events,
    set,
    watches,
    open: (id: number, fromRevision = 0) => set.open(id, standIn({ fromRevision })),
  };
}

describe("WatchSet", () => {
  it("starts a watch after the last acknowledged write, unless it names a revision", () => {
    const { begun, open } = newSet();
    expect([open(1), open(2, 3)]).to.deep.equal([7, 7]);
    expect(begun.map(({ fromRevision }) => fromRevision)).to.deep.equal([8, 3]);
  });

  it("refuses an id in use, a forbidden range, and any watch once it is closed", () => {
    const { events, open, set, watches } = newSet();
    open(1);
    expect(open(1)).to.include({ code: "INVALID_ARGUMENT" });
    watches.denialOf = () => ({ code: "PERMISSION_DENIED" });
    expect(open(2)).to.include({ code: "PERMISSION_DENIED" });
    set.close();
    expect(open(3)).to.include({ code: "UNAVAILABLE" });
    expect(events).to.deep.equal([1, "audited", -1, "closed"]);
  });

  it("passes on nothing of an ended watch, even if its id is used again", async () => {
    const { begun, events, open, set } = newSet();
    open(9);
    set.cancel(9);
    set.cancel(9);
    open(9);
    await Promise.resolve();
    // The node knows the first watch by the set's own number, 1, and not by the client's id, 9.
    expect(events.splice(0)).to.deep.equal([1, -1, 1, "cancel 1"]);
    const heard = begun.map(({ form }) => {
      form.tell([], false);
      form.compacted(1, "");
      form.denied(standIn({}));
      return events.splice(0);
    });
    expect(heard).to.deep.equal([[], ["told", -1, "compacted"]]);
    expect(set.seenThrough(9)).to.equal(null);
  });

  it("is in sync only while all watches are live and no delivery runs", () => {
    const { begun, open, set, watches } = newSet();
    open(1);
    for (const [state, isDelivering, revision] of [
      ["live", false, 5],
      ["live", true, null],
      ["behind", false, null],
    ] as const) {
      for (const watcher of begun) watcher.state = state;
      watches.isDelivering = isDelivering;
      expect(set.syncedRevision()).to.equal(revision);
    }
  });
});
