// Uses a kube-apiserver in the ways that depend on its store: watches, paged and consistent lists, optimistic
// concurrency, leases and compaction. Each step asserts the behaviour that Kubernetes promises its clients.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import type { ApiServer, KubeObject } from "./api-server.js";

const WRITERS = 32;
const CONTENDERS = 8;
const PAYLOAD = "k".repeat(1024);
const CONFLICT = 409;
const GONE = 410;

const pathOf = (plural: string, group = "api/v1"): string => `/${group}/namespaces/default/${plural}`;
const CONFIG_MAPS = pathOf("configmaps");
const COUNTER = `${CONFIG_MAPS}/total`;
const EVENTS = pathOf("events");
const TEMPLATES = pathOf("podtemplates");
const WIDGETS = pathOf("widgets", "apis/bench.test/v1");

const POD = { spec: { containers: [{ name: "main", image: "unused" }] } };
const WIDGET_DEFINITION = {
  spec: {
    group: "bench.test",
    names: { kind: "Widget", plural: "widgets" },
    scope: "Namespaced",
    versions: [{ name: "v1", served: true, storage: true, schema: { openAPIV3Schema: { type: "object" } } }],
  },
};
/** Objects of these kinds stay until they are deleted, unlike Events, which expire. */
const LASTING_KINDS = new Map<string, object>([
  [pathOf("pods"), POD],
  [pathOf("secrets"), { stringData: { password: "unused" } }],
  [pathOf("leases", "apis/coordination.k8s.io/v1"), {}],
  [WIDGETS, { apiVersion: "bench.test/v1", kind: "Widget" }],
]);

export interface ScenarioOptions {
  /** The number of ConfigMaps. The work of the other steps is proportional to it. */
  readonly size: number;
  readonly onStep: (title: string, seconds: number) => void;
}

/**
 * Returns the seconds that creating the ConfigMaps took.
 * @throws {Error} Kubernetes misbehaved.
 */
export async function runScenario(api: ApiServer, { size, onStep }: ScenarioOptions): Promise<number> {
  const step = async (title: string, work: () => Promise<unknown>): Promise<number> => {
    const begin = performance.now();
    await work();
    const seconds = (performance.now() - begin) / 1000;
    onStep(title, seconds);
    return seconds;
  };
  const perKind = Math.ceil(size / 5);
  const updates = Math.ceil(size / 10);
  const firstVersion = versionOf(await api.read(CONFIG_MAPS));
  const informer = new Informer(api, firstVersion);

  const createSeconds = await step(`create ${size} ConfigMaps`, () =>
    repeat(size, WRITERS, (n) => api.create(CONFIG_MAPS, `map-${n}`, { data: { payload: PAYLOAD } })),
  );
  await step("a paged list is a snapshot", () => listInPages(api, size, perKind));
  await step(`create ${perKind} objects of five more kinds`, () => createOtherKinds(api, perKind));
  await step("a list sees the write before it", () => listAfterWrites(api, Math.ceil(size / 20)));
  await step(`${updates} contended updates all count`, () => contend(api, updates));
  await step("Events expire", () =>
    api.until("the expiry of Events", async () => (await countOf(api, EVENTS)) === 0),
  );
  await step("history is compacted", () => {
    const past = `${CONFIG_MAPS}?resourceVersion=${firstVersion}&resourceVersionMatch=Exact`;
    return api.until("compaction", async () => (await api.statusOf("GET", past)) === GONE);
  });
  await step("delete everything", () => deleteAll(api, size, perKind));
  await step("the watch saw every change once, in order", () =>
    informer.expect({ ADDED: size + 1, MODIFIED: updates, DELETED: size }),
  );
  return createSeconds;
}

/** Counts the events of a watch on ConfigMaps, and resumes the watch whenever the server closes it. */
class Informer {
  readonly #api: ApiServer;
  readonly #counts: Record<string, number> = {};
  #failure: Error | null = null;

  constructor(api: ApiServer, version: number) {
    this.#api = api;
    // The watch also fails when the server is killed after the scenario, and that failure is never read.
    this.#follow(version).catch((error: unknown) => {
      this.#failure = error as Error;
    });
  }

  async expect(counts: { ADDED: number; MODIFIED: number; DELETED: number }): Promise<void> {
    await this.#api.until("the watch", () =>
      Promise.resolve(this.#failure !== null || (this.#counts["DELETED"] ?? 0) >= counts.DELETED),
    );
    if (this.#failure !== null) throw this.#failure;
    assert.deepEqual(this.#counts, counts);
  }

  async #follow(from: number): Promise<never> {
    for (let version = from; ;) {
      const input = await this.#api.open("GET", `${CONFIG_MAPS}?watch=true&resourceVersion=${version}`);
      for await (const line of createInterface({ input })) {
        const { type, object } = JSON.parse(line) as { type: string; object: KubeObject };
        assert.ok(versionOf(object) > version, `after version ${version} the watch sent ${line}`);
        version = versionOf(object);
        this.#counts[type] = (this.#counts[type] ?? 0) + 1;
      }
    }
  }
}

/** Creates the counter after the first page. Its name sorts last, and the later pages must not contain it. */
async function listInPages(api: ApiServer, size: number, pageSize: number): Promise<void> {
  assert.equal(await countOf(api, CONFIG_MAPS), size);
  let page = await api.read(`${CONFIG_MAPS}?limit=${pageSize}`);
  const snapshot = versionOf(page);
  await api.create(CONFIG_MAPS, "total", { data: { value: "0" } });
  const names: string[] = [];
  for (;;) {
    names.push(...(page.items ?? []).map(({ metadata }) => metadata.name));
    assert.equal(versionOf(page), snapshot);
    assert.equal(page.metadata.remainingItemCount ?? 0, size - names.length);
    if (page.metadata.continue === undefined) break;
    page = await api.read(`${CONFIG_MAPS}?limit=${pageSize}&continue=${page.metadata.continue}`);
  }
  assert.deepEqual(names, Array.from({ length: size }, (_, n) => `map-${n}`).sort());
}

async function createOtherKinds(api: ApiServer, count: number): Promise<void> {
  const definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
  await api.create(definitions, "widgets.bench.test", WIDGET_DEFINITION);
  await api.until("the custom resource", async () => (await countOf(api, WIDGETS)) === 0);
  const event = { involvedObject: { namespace: "default" } };
  await repeat(count, WRITERS, (n) => api.create(EVENTS, `event-${n}`, event));
  for (const [path, fields] of LASTING_KINDS)
    await repeat(count, WRITERS, (n) => api.create(path, `object-${n}`, fields));
}

/** Services never change here, so their cache reaches the new revision only by a progress notification. */
async function listAfterWrites(api: ApiServer, writes: number): Promise<void> {
  for (let count = 1; count <= writes; count += 1) {
    const written = await api.create(TEMPLATES, `template-${count}`, { template: POD });
    const [templates, services] = await Promise.all([countOf(api, TEMPLATES), api.read(pathOf("services"))]);
    assert.equal(templates, count);
    assert.ok(versionOf(services) >= versionOf(written), "a list is older than the write before it");
  }
}

async function contend(api: ApiServer, updates: number): Promise<void> {
  await repeat(updates, CONTENDERS, async () => {
    let status = CONFLICT;
    while (status === CONFLICT) {
      const counter = await api.read(COUNTER);
      const value = String(Number(counter.data?.["value"]) + 1);
      status = await api.statusOf("PUT", COUNTER, { ...counter, data: { value } });
    }
    assert.equal(status, 200);
  });
  assert.deepEqual((await api.read(COUNTER)).data, { value: String(updates) });
}

async function deleteAll(api: ApiServer, size: number, perKind: number): Promise<void> {
  await repeat(size, WRITERS, (n) => api.call("DELETE", `${CONFIG_MAPS}/map-${n}`));
  for (const path of LASTING_KINDS.keys()) {
    assert.equal((await api.call("DELETE", path)).items?.length, perKind);
    assert.equal(await countOf(api, path), 0);
  }
}

function versionOf({ metadata }: KubeObject): number {
  return Number(metadata.resourceVersion);
}

async function countOf(api: ApiServer, path: string): Promise<number | undefined> {
  return (await api.read(path)).items?.length;
}

/** Calls `task` with each number below `count`, with at most `concurrency` calls in progress. */
async function repeat(
  count: number,
  concurrency: number,
  task: (n: number) => Promise<unknown>,
): Promise<void> {
  const numbers = Array.from({ length: count }).keys();
  const worker = async (): Promise<void> => {
    for (const n of numbers) await task(n);
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
}
