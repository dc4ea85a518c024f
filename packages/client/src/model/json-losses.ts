// Finds what JSON.stringify and JSON.parse would silently empty or change.

/** Caches `hasPrivateFields` by prototype. */
const PRIVATE_FIELDS = new WeakMap<object, boolean>();

/** A number that a double cannot hold has at least 16 digits, or a large exponent. */
const LONG_NUMBER = /[\d.]{16}|\d[eE][+-]?\d{3}/;
const STRING_OR_NUMBER = /"[^"\\]*(?:\\.[^"\\]*)*"|\d[\d.eE+-]*/g;

/**
 * Describes the first part of `value` whose content JSON does not keep, or returns null. `undefined` and methods have no
 * content. `value` must have a JSON form, and so no cycle.
 */
export function lossIn(given: unknown, field: string | number = ""): string | null {
  let value = given;
  if (typeof value === "object" && value !== null && hasToJson(value)) {
    if (value instanceof Date && value.toJSON === Date.prototype.toJSON)
      return Number.isNaN(value.getTime()) ? described(field, "an invalid Date") : null;
    if (Buffer.isBuffer(value)) return null;
    value = value.toJSON(String(field));
  }
  if (typeof value !== "object" || value === null) {
    if (typeof value === "number") return Number.isFinite(value) ? null : described(field, String(value));
    const isLost = typeof value === "symbol" || (typeof value === "function" && typeof field === "number");
    return isLost ? described(field, `a ${typeof value}`) : null;
  }
  let loss: string | null = null;
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length && loss === null; at += 1) loss = lossIn(value[at], at);
    return loss;
  }
  if (Object.getPrototypeOf(value) !== Object.prototype) {
    const tag = Object.prototype.toString.call(value).slice("[object ".length, -1);
    if (tag === "String" || tag === "Number" || tag === "Boolean") return lossIn(value.valueOf(), field);
    const kind = hiddenKind(value, tag);
    if (kind !== null) return described(field, kind);
  }
  for (const name of Object.keys(value)) loss ??= lossIn((value as Record<string, unknown>)[name], name);
  return loss;
}

function hasToJson(value: object): value is { toJSON(field: string): unknown } {
  return typeof (value as { readonly toJSON?: unknown }).toJSON === "function";
}

/** Names an instance of a class whose content is not all in its public fields, or returns null. */
function hiddenKind(value: object, tag: string): string | null {
  if (tag === "Promise") return "a Promise, so an await may be missing";
  if (value instanceof Error) return `an Error of the class ${value.constructor.name}`;
  if (tag !== "Object" && tag !== "Module") return `a ${tag}`;
  const isEmpty = Object.keys(value).length === 0;
  // The last prototype is Object's, of which each vm context has its own.
  for (let type = prototypeOf(value); type !== null && prototypeOf(type) !== null; type = prototypeOf(type)) {
    // Without any public field, the methods and getters of a class must take their content from elsewhere.
    if (
      hasPrivateFields(type) ||
      (isEmpty && Object.getOwnPropertyNames(type).some((name) => name !== "constructor"))
    )
      return `an object of the class ${type.constructor.name}, which has private fields and no toJSON()`;
  }
  return null;
}

function prototypeOf(value: object): object | null {
  return Object.getPrototypeOf(value) as object | null;
}

/** Only the source of a class shows its private fields. A private method is called, and holds no content. */
function hasPrivateFields(type: object): boolean {
  const has = PRIVATE_FIELDS.get(type) ?? /\bthis\.#[\w$]+(?![\w$(])/.test(String(type.constructor));
  PRIVATE_FIELDS.set(type, has);
  return has;
}

function described(field: string | number, kind: string): string {
  return `${field === "" ? "it" : `its field ${JSON.stringify(field)}`} is ${kind}`;
}

/** Returns whether a JSON text has a number that would be another one after JavaScript has read and written it. */
export function hasInexactNumber(json: string): boolean {
  if (!LONG_NUMBER.test(json)) return false;
  return (json.match(STRING_OR_NUMBER) ?? []).some((token) => {
    if (token.startsWith('"') || token === String(Number(token))) return false;
    const [number, digits] = [Number(token), digitsOf(token)];
    // C and its relatives write a double with 17 digits, such as 0.10000000000000001 for 0.1.
    const isDouble = token.includes(".") && digits === digitsOf(number.toPrecision(17));
    return !isDouble && digits !== digitsOf(String(number));
  });
}

/** Returns the significant digits of a number. */
function digitsOf(number: string): string {
  return number.replace(/e.*|\./gi, "").replace(/^0+|(?<!0)0+$/g, "");
}
