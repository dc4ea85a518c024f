import { etcd } from "./etcd.js";
import { grpc } from "./etcd-api.js";
import { raftkv } from "./raftkv.js";
import type { Side, SideName } from "./side.js";

/** The sides that can be selected by name alone. `before` also needs the path of a checkout. */
export type NamedSide = Exclude<SideName, "before">;

export const SIDES: Readonly<Record<NamedSide, Side>> = { raftkv, etcd, grpc };
