import { NameBook } from "@raftkv/client/internal/names";

/** Looks up the host names of the requests that a command makes without the client library (C25). */
export const NAMES = new NameBook();
