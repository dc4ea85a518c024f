/** The types of the state machine and the store, which this package knows only through what the node lends. */
import type { LentConnection, LentData, LentEvent, WriteAnswer } from "@raftkv/node";

export type Command = Parameters<LentConnection["write"]>[0];
export type CommandResult = Parameters<WriteAnswer["done"]>[0];
export type ResultOf<Kind> = Extract<CommandResult, { readonly kind: Kind }>;
export type TxnOutcome = Pick<ResultOf<"txn">, "succeeded" | "results">;
export type OpResult = TxnOutcome["results"][number];
export type Store = LentData["store"];
export type Machine = LentData["machine"];
export type Entry = NonNullable<LentEvent["previous"]>;
export type HeldRevision = ReturnType<Store["hold"]>;
export type RangeQuery = Parameters<HeldRevision["rangeList"]>[0];
export type RangeList = Awaited<ReturnType<HeldRevision["rangeList"]>>;
