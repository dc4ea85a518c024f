// Kills the page's node before, during and after each kind of change. Every kind has a page of its own, so that one
// restart serves them all.
import { PermanentError } from "@raftkv/client";
import type { Client } from "@raftkv/client";
import { PATIENT, byTier, until } from "@raftkv/kit";
import type { LocalNodes } from "@raftkv/kit/cluster";
import { expect } from "chai";
import { describeInBrowser, openPage, startConsole, urlOf } from "./support/browser.js";
import type { Page } from "./support/browser.js";
import { findingOf, press, see } from "./support/page.js";

type Moment = "before" | "during" | "after";

interface Scene {
  readonly cluster: LocalNodes;
  readonly client: Client;
  /** A name for this change's own folder or queue. */
  readonly name: string;
  /** The page's node. */
  readonly own: string;
}

interface Change {
  readonly view: string;
  /** Fills in the form, up to the press on `verb`. */
  readonly begin?: (page: Page) => Promise<unknown>;
  readonly verb: string;
  readonly call: string;
  readonly isMade: () => Promise<boolean>;
  /** What the page says, where the store cannot prove "Saved" or "Not saved". */
  readonly says?: { readonly made?: RegExp; readonly notMade?: RegExp };
}

const GONE = { made: /no longer in the queue/ };

/** Gives the folder the key `k`, with the versions "first" and "second". */
async function ofKey({ client, name }: Scene, wanted: string | undefined) {
  for (const value of ["first", "second"]) await client.put(`${name}/k`, value);
  const isMade = async () => (await client.get(`${name}/k`))?.text() === wanted;
  return { view: `#/keys?prefix=${name}/&key=${name}/k`, isMade };
}

/** Gives the queue one job in this state. The change is made once it has none. */
async function ofJob({ client, name }: Scene, state: "dead" | "delayed", isOrdered = false) {
  const queue = isOrdered ? client.orderedQueue(name) : client.queue(name);
  const count = async () => (await client.queue(name).counts())[state];
  if (isOrdered) await client.orderedQueue(name).add("ann", 1);
  else await client.queue(name).add(1, { delayMs: state === "dead" ? 0 : 3_600_000 });
  if (state === "dead") {
    const worker = queue.work(() => Promise.reject(new PermanentError("no luck")), { onError() {} });
    await until("the job is dead", async () => (await count()) === 1);
    await worker.close();
  }
  return { view: `#/queues?name=${name}&state=${state}`, isMade: async () => (await count()) === 0 };
}

const through = (button: string) => (page: Page) => press(page, button);

const KINDS: Readonly<Record<string, (scene: Scene) => Promise<Change>>> = {
  edit: async (scene) => ({
    ...(await ofKey(scene, "third")),
    begin: (page) => press(page, "Edit").then(() => page.locator("textarea").fill("third")),
    verb: "Save",
    call: "put",
  }),
  delete: async (scene) => ({
    ...(await ofKey(scene, undefined)),
    begin: through("Delete…"),
    verb: "Delete",
    call: "remove",
  }),
  retry: async (scene) => ({ ...(await ofJob(scene, "dead")), verb: "Retry", call: "changeJob" }),
  create: async ({ client, name }) => ({
    view: `#/keys?prefix=${name}&new=1`,
    verb: "Create",
    call: "put",
    isMade: async () => (await client.get(name)) !== null,
  }),
  restore: async (scene) => ({
    ...(await ofKey(scene, "first")),
    begin: (page) =>
      page
        .getByText("Version 1")
        .click()
        .then(() => press(page, "Restore…")),
    verb: "Restore",
    call: "put",
  }),
  undo: async (scene) => ({
    ...(await ofKey(scene, "first")),
    begin: through("Undo the last change…"),
    verb: "Revert 1 key",
    call: "undoKey",
  }),
  deleteAll: async (scene) => ({
    ...(await ofKey(scene, undefined)),
    begin: through("Delete all…"),
    verb: "Delete 1 key",
    call: "removePrefix",
  }),
  async undelete(scene) {
    const { isMade } = await ofKey(scene, "second");
    await scene.client.delete(`${scene.name}/k`);
    const view = `#/keys?prefix=${scene.name}/&deleted=1`;
    return { view, isMade, begin: through("Undo…"), verb: "Revert 1 key", call: "undelete" };
  },
  revert: async (scene) => ({
    ...(await ofKey(scene, undefined)),
    view: `#/keys?prefix=${scene.name}/&revert=1`,
    begin: (page) =>
      page
        .getByLabel("Since")
        .fill("10m")
        .then(() => press(page, "Check…")),
    verb: "Revert 1 key",
    call: "revert",
  }),
  runNow: async (scene) => ({ ...(await ofJob(scene, "delayed")), verb: "Run now", call: "changeJob" }),
  remove: async (scene) => ({
    ...(await ofJob(scene, "dead")),
    begin: through("Remove…"),
    verb: "Remove it",
    call: "changeJob",
    says: GONE,
  }),
  retryAll: async (scene) => ({
    ...(await ofJob(scene, "dead")),
    begin: through("Retry all…"),
    verb: "Retry all",
    call: "changeJobs",
    says: { made: /None of these jobs is still dead/ },
  }),
  skip: async (scene) => ({
    ...(await ofJob(scene, "dead", true)),
    begin: through("Skip…"),
    verb: "Skip it",
    call: "dropItems",
    says: GONE,
  }),
  removeItems: async (scene) => ({
    ...(await ofJob(scene, "dead", true)),
    begin: through("Remove…"),
    verb: "Remove them",
    call: "dropItems",
    says: GONE,
  }),
  add: async ({ client, name }) => ({
    view: `#/queues?name=${name}`,
    begin: (page) => press(page, "Add a job…").then(() => page.locator("textarea").fill("1")),
    verb: "Add",
    call: "addJob",
    isMade: async () => (await client.queue(name).counts()).waiting === 1,
  }),
  pause: async ({ client, name }) => ({
    view: `#/queues?name=${name}`,
    verb: "Pause",
    call: "setPause",
    isMade: async () => (await client.queue(name).status()).paused,
  }),
  async resume({ client, name }) {
    await client.queue(name).pause();
    const isMade = async () => !(await client.queue(name).status()).paused;
    return { view: `#/queues?name=${name}`, verb: "Resume", call: "setPause", isMade };
  },
  async endSchedule({ client, name }) {
    await client.queue(name).schedule("digest", { cron: "@yearly" });
    const isMade = async () => (await client.count({ prefix: `queues/${name}/v1/cron/` })) === 0;
    return {
      view: `#/queues?name=${name}`,
      begin: through("End…"),
      verb: "End it",
      call: "unschedule",
      isMade,
    };
  },
};

const MEMBER_KINDS: typeof KINDS = {
  async transfer({ cluster, own }) {
    const leader = (await cluster.settled()).name;
    const next = ["n1", "n2", "n3"].find((name) => name !== own && name !== leader) ?? "";
    return {
      view: "#/members",
      begin: (page) => page.getByRole("row", { name: next }).getByRole("button").click(),
      verb: "Make leader",
      call: "transferLeadership",
      isMade: async () => (await cluster.settled()).name === next,
      says: { notMade: /is not the leader now/ },
    };
  },
  async promote({ client, cluster }) {
    const name = `n${cluster.names.length + 1}`;
    const { listenPeer } = await cluster.prepareToJoin(name);
    await client.members.add(name, { peer: `127.0.0.1:${listenPeer.port}`, learner: true });
    await cluster.start(name);
    return {
      view: "#/members",
      begin: (page) => page.getByRole("row", { name }).getByRole("button").click(),
      verb: "Promote",
      call: "promote",
      isMade: async () =>
        (await client.members.list()).some((one) => one.name === name && one.role === "voter"),
      says: { notMade: /is not a voter now/ },
    };
  },
};

async function restartAt(moment: Moment, scene: Omit<Scene, "name">, kinds: typeof KINDS): Promise<void> {
  const { cluster, own } = scene;
  const forms = [];
  for (const [kind, prepare] of Object.entries(kinds)) {
    const change = await prepare({ ...scene, name: `${kind}-${moment}` });
    const page = await openPage(urlOf(cluster, change.view, own));
    await change.begin?.(page);
    await page.getByRole("button", { name: change.verb, exact: true }).waitFor();
    forms.push({ ...change, kind, page });
  }

  // The network holds all requests, then hands them over together, and delivers none of the replies.
  const held: Parameters<Parameters<Page["route"]>[1]>[0][] = [];
  for (const { call, page, verb } of forms) {
    await page.route(`**/api/${call}`, (route) => void held.push(route), { times: 1 });
    await press(page, verb);
  }
  await until("all requests are held", () => held.length === forms.length);
  if (moment === "before") await cluster.kill(own);
  const replies = held.map((route) => route.fetch().catch(() => null));
  // The kill follows the first reply while the other changes are under way. A lone change races with the kill.
  if (moment !== "during") await Promise.all(replies);
  else if (replies.length > 1) await Promise.race(replies);
  if (moment !== "before") await cluster.kill(own);
  await Promise.all(replies);
  for (const route of held) await route.abort();
  for (const { page } of forms) await see(page, "No answer came");
  await cluster.start(own);

  for (const { isMade, kind, page, says } of forms) {
    const [finding, what] = [await findingOf(page), `${kind}, killed ${moment}`];
    const wasMade = await isMade();
    if (moment !== "during") expect(wasMade, what).to.equal(moment === "after");
    expect(finding, `${what}: ${finding}`).to.match(
      wasMade ? (says?.made ?? /^Saved/) : (says?.notMade ?? /^Not saved/),
    );
    await page.locator(".outage, .stale, [role=alert]").first().waitFor({ state: "detached" });
    if (kind === "edit" && wasMade) await page.locator("pre", { hasText: "third" }).waitFor();
    if (kind === "edit" && !wasMade) expect(await page.locator("textarea").inputValue()).to.equal("third");
    await page.context().close();
  }
}

async function restartAtEachMoment(nodes: number, kinds: typeof KINDS): Promise<void> {
  const cluster = await startConsole({ nodes, ...(nodes > 1 && { settings: PATIENT }) });
  const client = await cluster.connect();
  for (const moment of ["before", "during", "after"] as const) {
    // Among several nodes, the page is at a follower, whose writes may outlive it at the leader.
    const own = nodes > 1 && (await cluster.settled()).name === "n1" ? "n2" : "n1";
    await restartAt(moment, { cluster, client, own }, kinds);
  }
}

describeInBrowser("the console, after its node was killed before, during or after a change", () => {
  it("says without a click what is stored", () =>
    restartAtEachMoment(1, Object.fromEntries(Object.entries(KINDS).slice(0, byTier(3, Infinity)))));

  it("says so at a follower too @long", () => restartAtEachMoment(3, KINDS));

  for (const [kind, prepare] of Object.entries(MEMBER_KINDS))
    it(`says what a member is, after a ${kind} @long`, () => restartAtEachMoment(3, { [kind]: prepare }));
});
