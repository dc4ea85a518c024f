import type { Dispatcher } from "./dispatcher.js";

/** Whom calls are handed to: the dispatcher, or a namespace before it. */
export type Requests = Pick<Dispatcher, "check" | "submit">;
