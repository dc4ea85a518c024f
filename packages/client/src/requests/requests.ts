import type { Dispatcher } from "./dispatcher.js";

/** The receiver of calls: the dispatcher itself, or a namespace that wraps it. */
export type Requests = Pick<Dispatcher, "check" | "submit">;
