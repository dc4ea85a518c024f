// Finds what JSON.stringify and JSON.parse would silently empty or change.

/**
 * Describes the first part of `value` whose content JSON does not keep, or returns null. `undefined` and methods have no
 * content. `given` must have a JSON form, and so no cycle.
 * @param callsToJson whether to look into what `toJSON` returns, which may be as costly as the whole write.
 */
export function lossIn(given: unknown, callsToJson: boolean, field: string | number = ""): string | null {
  let value = given;
  if (typeof value === "object" && value !== null && hasToJson(value)) {
    if (isInvalidDate(value)) return described(field, "an invalid date, or the like: its valueOf() is NaN");
    if (!callsToJson || value.toJSON === Date.prototype.toJSON || Buffer.isBuffer(value)) return null;
    value = value.toJSON(String(field));
  }
  if (typeof value !== "object" || value === null) {
    if (typeof value === "number") return Number.isFinite(value) ? null : described(field, String(value));
    const isLost = typeof value === "symbol" || (typeof value === "function" && typeof field === "number");
    return isLost ? described(field, `a ${typeof value}`) : null;
  }
  let loss: string | null = null;
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length && loss === null; at += 1) loss = lossIn(value[at], callsToJson, at);
    return loss;
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) {
    const tag = Object.prototype.toString.call(value).slice("[object ".length, -1);
    if (tag === "String" || tag === "Number" || tag === "Boolean")
      return lossIn(value.valueOf(), callsToJson, field);
    const kind = hiddenKind(value, tag);
    if (kind !== null) return described(field, kind);
  }
  for (const name of Object.keys(value))
    loss ??= lossIn((value as Record<string, unknown>)[name], callsToJson, name);
  return loss;
}

function hasToJson(value: object): value is { toJSON(field: string): unknown } {
  return typeof (value as { readonly toJSON?: unknown }).toJSON === "function";
}

/** Luxon, Day.js and Moment mark an invalid date as `Date` does. Temporal has none, and its `valueOf` throws. */
function isInvalidDate(value: object): boolean {
  try {
    return Number.isNaN(value.valueOf());
  } catch {
    return false;
  }
}

/** Names an instance of a class whose content is not all in its public fields, or returns null. */
function hiddenKind(value: object, tag: string): string | null {
  if (tag === "Promise") return "a Promise, so an await may be missing";
  if (value instanceof Error) return `an Error of the class ${value.constructor.name}`;
  if (tag !== "Object" && tag !== "Module") return `a ${tag}`;
  if (Object.keys(value).length > 0) return null;
  // Without any public field, the getters of a class must take their content from elsewhere. The last prototype is
  // Object's, of which each vm context has its own.
  for (let type = prototypeOf(value); type !== null && prototypeOf(type) !== null; type = prototypeOf(type))
    if (Object.values(Object.getOwnPropertyDescriptors(type)).some((one) => "get" in one))
      return `an object of the class ${type.constructor.name}, which has getters, but neither a public field nor toJSON()`;
  return null;
}

function prototypeOf(value: object): object | null {
  return Object.getPrototypeOf(value) as object | null;
}

function described(field: string | number, kind: string): string {
  return `${field === "" ? "it" : `its field ${JSON.stringify(field)}`} is ${kind}`;
}
