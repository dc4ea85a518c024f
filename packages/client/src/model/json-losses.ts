// JSON.stringify silently empties or changes some values. Programs may rely on that, so this only causes a warning.

/** Each kind is reported once in a process, so that a busy program is not flooded. */
const reported = new Set<string>();

/** Emits a warning for each kind of thing in `value` that JSON does not keep. `value` must have a JSON form. */
export function warnOfLosses(value: unknown, field: string | number | null = null): void {
  if (typeof value !== "object") {
    if (typeof value === "number" && !Number.isFinite(value)) warn(String(value), field, "null");
    else if (typeof value === "function" || typeof value === "symbol")
      warn(`a ${typeof value}`, field, "nothing");
    return;
  }
  if (value === null) return;
  if (hasToJson(value)) {
    if (Buffer.isBuffer(value)) warn("a Buffer", field, "an object with a list of numbers");
    else if (value instanceof Date && Number.isNaN(value.getTime())) warn("an invalid Date", field, "null");
  } else if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at += 1) warnOfLosses(value[at], at);
  } else if (Object.getPrototypeOf(value) === Object.prototype || keepsContents(value, field)) {
    for (const name of Object.keys(value)) warnOfLosses((value as Record<string, unknown>)[name], name);
  }
}

function hasToJson(value: object): boolean {
  return typeof (value as { readonly toJSON?: unknown }).toJSON === "function";
}

/**
 * Returns whether JSON preserves an instance of a class by writing its fields. Otherwise it warns, unless the instance
 * is a boxed primitive.
 */
function keepsContents(value: object, field: string | number | null): boolean {
  const tag = Object.prototype.toString.call(value).slice("[object ".length, -1);
  if (tag === "String" || tag === "Number" || tag === "Boolean") return false;
  const name = (value.constructor as { readonly name?: string } | undefined)?.name ?? "Object";
  const kind = `an object of the class ${name === "Object" || name === "" ? tag : name}`;
  if (tag === "Error" || value instanceof Error) {
    warn(`an Error of the class ${name}`, field, "an object without its message");
    return false;
  }
  const isPlain = tag === "Object" && name === "Object";
  if (!isPlain && Object.keys(value).length === 0) {
    warn(kind, field, "{}");
    return false;
  }
  if (tag === "Object" || tag === "Module") return true;
  warn(kind, field, "a plain object");
  return false;
}

function warn(kind: string, field: string | number | null, stored: string): void {
  if (reported.has(kind)) return;
  reported.add(kind);
  const where = field === null ? "a value" : `the field ${JSON.stringify(field)} of a value`;
  process.emitWarning(`${where} is ${kind}, which JSON stores as ${stored}: convert it first`, {
    code: "RAFTKV_LOSSY_JSON",
  });
}
