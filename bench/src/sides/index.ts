import { echo } from "./echo.js";
import { etcd } from "./etcd.js";
import { nats } from "./nats.js";
import { raftkv } from "./raftkv.js";
import type { Side, SideName } from "./side.js";

/** Those that need no argument; `before` is told where its checkout is. */
export type NamedSide = Exclude<SideName, "before">;

export const SIDES: Readonly<Record<NamedSide, Side>> = { raftkv, etcd, nats, echo };
/** Those that --peers can name. */
export const PEERS: readonly NamedSide[] = ["etcd", "nats"];
