import type {
  AppenderOperation,
  BankOperation,
  Change,
  ChangeTogether,
  LeaseOperation,
  LockOperation,
  Operation,
  Step,
  StreamOperation,
  Watch,
} from "./history.js";

/** Formats an operation on one line, with its process and its positions in the history. */
export function describeOperation(operation: Operation): string {
  const end = operation.return === null ? "open" : `return ${operation.return}`;
  return `process ${operation.process}: ${summarize(operation)} (call ${operation.call}, ${end})`;
}

/** Formats an operation's request and response. */
export function summarize(operation: Operation): string {
  const isAnswered = operation.outcome === "ok";
  const answer = (text: string): string =>
    isAnswered ? ` -> ${text}` : operation.outcome === "fail" ? " failed" : " -> ?";
  switch (operation.op) {
    case "read":
      return `read${answer(operation.value === null ? "unset" : JSON.stringify(operation.value))}`;
    case "write":
      return `write ${JSON.stringify(operation.value)}${isAnswered ? "" : answer("")}`;
    case "cas": {
      const asked = `cas ${JSON.stringify(operation.expected)} to ${JSON.stringify(operation.value)}`;
      return asked + answer(operation.swapped === true ? "swapped" : "refused");
    }
    case "get": {
      const facts = reported({
        revision: operation.modRevision,
        created: operation.createRevision,
        version: operation.version,
      });
      return `get${answer((operation.value === null ? "missing" : JSON.stringify(operation.value)) + facts)}`;
    }
    case "put": {
      const facts = reported({ revision: operation.revision });
      return `put ${JSON.stringify(operation.value)}${isAnswered ? facts : answer("")}`;
    }
    case "delete": {
      const found = operation.deleted === null ? "done" : operation.deleted ? "deleted" : "nothing there";
      return `delete${answer(found + reported({ revision: operation.revision }))}`;
    }
    case "add":
      return `add ${JSON.stringify(operation.value)}${isAnswered ? "" : answer("")}`;
    case "members":
      return `members${answer(`${operation.values.length} elements`)}`;
    case "increment":
      return `increment by ${operation.by}${answer(operation.total === null ? "done" : String(operation.total))}`;
    case "total":
      return `total${answer(String(operation.total))}`;
    case "append":
      return `append ${JSON.stringify(operation.value)}${isAnswered ? "" : answer("")}`;
    case "txn":
      return `${operation.steps.map((step) => summarizeStep(step)).join(", ")}${isAnswered ? "" : answer("")}`;
    default:
      return summarizeRecipe(operation);
  }
}

export function summarizeStep([kind, key, element]: Step): string {
  if (kind === "append") return `append ${JSON.stringify(element)} to ${key}`;
  return `read ${key} ${element === null ? "-> ?" : `-> [${element.join(" ")}]`}`;
}

type Recipe =
  | BankOperation
  | AppenderOperation
  | LockOperation
  | LeaseOperation
  | ChangeTogether
  | Watch
  | StreamOperation;

function summarizeRecipe(operation: Recipe): string {
  const isAnswered = operation.outcome === "ok";
  const answer = (text: string | null): string => {
    if (operation.outcome === "fail") return " failed";
    return isAnswered ? (text === null ? "" : ` -> ${text}`) : " -> ?";
  };
  const yesNo = (reported: boolean | null, yes: string, no: string): string | null =>
    reported === null ? null : reported ? yes : no;
  switch (operation.op) {
    case "transfer": {
      const asked = `transfer ${operation.amount} from ${operation.from} to ${operation.to}`;
      return asked + answer(yesNo(operation.done, "done", "refused"));
    }
    case "balances":
      return `balances${answer(JSON.stringify(operation.balances))}`;
    case "submit":
      return `submit ${operation.appender}:${operation.sequence}${answer(null)}`;
    case "log":
      return `log${answer(`${operation.entries?.length ?? 0} entries`)}`;
    case "acquire":
      return `acquire${answer(operation.token === null ? "held by another" : `token ${operation.token}`)}`;
    case "release":
      return `release token ${operation.token}${answer(null)}`;
    case "guarded":
      return `use token ${operation.token}${answer(yesNo(operation.accepted, "accepted", "refused"))}`;
    case "grant":
      return `grant for ${operation.ttlMs} ms${answer(null)}`;
    case "renew":
      return `renew${answer(yesNo(operation.found, "renewed", "not found"))}`;
    case "revoke":
      return `revoke${answer(null)}`;
    case "alive":
      return `look${answer(yesNo(operation.alive, "there", "gone"))}`;
    case "change": {
      const changed = operation.changes.map(summarizeChange).join(", ");
      return `change ${changed}${answer(operation.revision === null ? null : `revision ${operation.revision}`)}`;
    }
    case "watch":
      return `watch from ${operation.from}${answer(`${operation.received?.length ?? 0} messages`)}`;
    case "publish":
      return `publish ${operation.bodies.join(", ")}${answer(operation.first === null ? "refused" : `at ${operation.first}`)}`;
    case "consume":
      return `consume from ${operation.from}${answer(`${operation.records?.length ?? 0} records`)}`;
    case "trim":
      return `trim below ${operation.seq}${answer(null)}`;
    case "fence":
      return `fence ${operation.fence}${answer(null)}`;
  }
}

export function summarizeChange([key, value]: Change): string {
  return value === null ? `delete ${key}` : `${key} = ${JSON.stringify(value)}`;
}

/** Formats the response fields that were reported, as " (revision 5, version 2)". */
function reported(facts: Readonly<Record<string, number | null>>): string {
  const known = Object.entries(facts).filter(([, value]) => value !== null);
  return known.length === 0 ? "" : ` (${known.map(([name, value]) => `${name} ${value}`).join(", ")})`;
}
