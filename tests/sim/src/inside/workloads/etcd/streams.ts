// Runs watch streams, and judges them by the model (E2).
import { EVENT_TYPE, Event, FILTER_TYPE, StatusError, Watch, WatchCreateRequest } from "@raftkv/etcd";
import { decode, encode } from "@raftkv/etcd";
import type { GrpcStream, Id, Init, WatchRequest, WatchResponse } from "@raftkv/etcd";
import { areSame, show } from "./calls.js";
import type { Link, Members, Moment } from "./members.js";
import { covers, revisionOf } from "./model.js";
import type { Model } from "./model.js";

/** In a response, this id stands for all watches of the stream. */
const ALL_WATCHES = -1;

/** One `Watch` call. It records the responses, and checks at once that the member shows its own writes (C10). */
export class Stream {
  readonly opened: Moment;
  readonly creations: { readonly request: WatchCreateRequest; readonly sent: Moment }[] = [];
  readonly responses: WatchResponse[] = [];
  readonly canceled = new Set<Id>();
  /** The ids of the watches that have been created. */
  readonly ids: Id[] = [];
  /** The revision of the last answer to a progress request. */
  progress = -1;
  isOver = false;
  /** Resolves when the stream has ended or broken. */
  readonly ended: Promise<void>;
  readonly #members: Members;
  readonly #call: GrpcStream<WatchRequest, WatchResponse>;
  readonly #progressRequests: Moment[] = [];

  /** The link is closed with the stream. */
  constructor(link: Link) {
    this.#members = link.members;
    this.opened = link.members.now(link.member);
    this.#call = link.client.open(Watch.Watch);
    this.ended = this.#read().finally(() => {
      this.isOver = true;
      link.close();
    });
  }

  create(asked: Init<WatchCreateRequest>): void {
    const request = decode(WatchCreateRequest, encode(WatchCreateRequest, asked));
    this.creations.push({ request, sent: this.#members.now(this.opened.member) });
    this.#call.send({ create_request: request });
  }

  cancel(watch_id: Id): void {
    this.canceled.add(watch_id);
    this.#call.send({ cancel_request: { watch_id } });
  }

  askForProgress(): void {
    // A restarted member waits for its old writes when a watch is created, so the leader counts from the stream's start.
    this.#progressRequests.push({ ...this.#members.now(this.opened.member), line: this.opened.line });
    this.#call.send({ progress_request: {} });
  }

  async close(): Promise<void> {
    this.#call.cancel();
    await this.ended;
  }

  fail(reason: string, response: WatchResponse): never {
    const { atMs, member } = this.opened;
    const stream = `the watch stream opened at ${member} at ${(atMs / 1000).toFixed(3)} s`;
    throw new Error(`${stream} ${reason}: ${show(response)}`);
  }

  async #read(): Promise<void> {
    try {
      for await (const response of this.#call) this.#note(response);
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
    }
  }

  #note(response: WatchResponse): void {
    const { created, header, watch_id } = response;
    const revision = header?.revision ?? 0;
    this.responses.push(response);
    this.#members.note(this.opened.member, revision, false);
    if (!created && watch_id !== ALL_WATCHES) return;
    // A member may drop progress requests, so an answer belongs to the oldest open request or to a later one.
    const sent = created ? this.creations[this.ids.length]?.sent : this.#progressRequests.shift();
    if (sent === undefined) this.fail("gets an answer without a request", response);
    const owed = this.#members.owed(sent);
    if (revision < owed)
      this.fail(`is behind revision ${owed}, a write that its member had answered (C10)`, response);
    if (created) this.ids.push(watch_id);
    else this.progress = revision;
  }
}

interface OpenWatch {
  readonly request: WatchCreateRequest;
  /** No progress mark may be lower. This is the watch's start, and later the revision of its last event. */
  reached: number;
  /** The events that the watch has yet to get. */
  readonly due: Event[];
}

export function judgeStream(stream: Stream, model: Model): void {
  const watches = new Map<Id, OpenWatch>();
  const requests = stream.creations.map(({ request }) => request);
  let fragments: WatchResponse[] = [];
  for (const response of stream.responses) {
    const { canceled, created, events, fragment, header, watch_id: id } = response;
    const fail = (reason: string): never => stream.fail(reason, response);
    const revision = header?.revision ?? 0;
    const watch = (): OpenWatch => watches.get(id) ?? fail("gets a response for a watch that is not open");
    if (fragments.some(({ watch_id }) => watch_id !== id || events.length === 0))
      fail("gets a response between two fragments (E2)");
    if (created) {
      const request = requests.shift() as WatchCreateRequest;
      if (canceled || watches.has(id) || (request.watch_id !== 0 && request.watch_id !== id))
        fail(`does not get the watch ${show(request)}`);
      watches.set(id, opened(request, revision, model));
    } else if (canceled) {
      if (!stream.canceled.has(id)) fail("loses a watch");
      watches.delete(id);
    } else if (fragment) {
      if (!watch().request.fragment) fail("gets a fragment without having asked for fragments (E2)");
      fragments.push(response);
    } else {
      const all = [...fragments, response].flatMap((one) => one.events);
      fragments = [];
      if (all.length > 0) take(watch(), all, fail);
      else if (id !== ALL_WATCHES && !watch().request.progress_notify) fail("gets an unwanted notification");
      // A client resumes after the revision in the header, so that of a response with events is a progress mark too.
      for (const { due, reached, request } of id === ALL_WATCHES ? watches.values() : [watch()]) {
        if (revision < reached)
          fail(`goes back before revision ${reached} of the watch ${show(request)} (E2)`);
        if (due[0] !== undefined && revisionOf(due[0]) <= revision)
          fail(`skips the event ${show(due[0])} (E2)`);
      }
    }
  }
}

function opened(request: WatchCreateRequest, created: number, model: Model): OpenWatch {
  const { filters, prev_kv, start_revision: start } = request;
  const isWanted = (event: Event): boolean =>
    revisionOf(event) >= (start || created + 1) &&
    covers(request, event.kv?.key as Uint8Array) &&
    !filters.includes(event.type === EVENT_TYPE.PUT ? FILTER_TYPE.NOPUT : FILTER_TYPE.NODELETE);
  const due = model.events.filter(isWanted).map((event) => (prev_kv ? event : { ...event, prev_kv: null }));
  return { request, reached: start || created, due };
}

function take(watch: OpenWatch, events: readonly Event[], fail: (reason: string) => never): void {
  const expected = watch.due.splice(0, events.length);
  if (!areSame(Event, events, expected))
    fail(`should get ${show(expected)} for the watch ${show(watch.request)}, not`);
  watch.reached = revisionOf(events.at(-1) as Event);
}
