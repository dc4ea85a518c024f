import { toBytes } from "../base/bytes.js";
import type { Bytes } from "../base/bytes.js";
import { checkKeysAndOptions, toKeyRange } from "../model/key-range.js";
import type { Range } from "../model/key-range.js";
import { toIncrement, toLeaseId, toPutExtra, toTouchExtra } from "../model/operations.js";
import {
  DELETE_OPTIONS,
  GET_OPTIONS,
  INCREMENT_OPTIONS,
  PUT_OPTIONS,
  TOUCH_OPTIONS,
} from "../model/key-options.js";
import type { IncrementOptions, PutOptions, TouchOptions } from "../model/key-options.js";
import { NO_OPTIONS } from "../options/option-names.js";
import { isLinearizable, toCount } from "../options/options.js";
import type { DeleteOptions, GetOptions } from "../options/options.js";
import type { Call } from "./call.js";
import { DeleteCall, GetCall, IncrementCall, PutCall } from "./point-calls.js";

// Each function validates the arguments of a `Client` method and creates its call, or throws INVALID_ARGUMENT.

export function putCall(key: Bytes, value: Bytes, options: PutOptions): Call {
  if (options === NO_OPTIONS) return new PutCall(toBytes("key", key), toBytes("value", value), 0, null);
  PUT_OPTIONS.check("put", options, key);
  // Null asks for no previous entry. Otherwise the flag says whether that entry's key is returned as a string.
  const previousAsText = options.previous === true ? typeof key === "string" : null;
  return new PutCall(
    toBytes("key", key),
    toBytes("value", value),
    toLeaseId(options.lease),
    previousAsText,
    toPutExtra(options),
  );
}

/** A touch is a put whose `extra` tells the node to keep the key's value, so the empty value is never stored. */
export function touchCall(key: Bytes, options: TouchOptions): Call {
  const extra = toTouchExtra(options, TOUCH_OPTIONS);
  return new PutCall(toBytes("key", key), new Uint8Array(0), 0, null, extra);
}

export function getCall(key: Bytes, options: GetOptions): Call {
  if (options !== NO_OPTIONS) GET_OPTIONS.check("get", options, key);
  const revision = toCount("revision", options.revision, 0);
  return new GetCall(toBytes("key", key), key, isLinearizable(options.consistency), revision);
}

/** `surplus` has the caller's further arguments, so that options in the third place are refused and not ignored. */
export function incrementCall(key: Bytes, by: number | IncrementOptions, surplus: readonly unknown[]): Call {
  return new IncrementCall(toIncrement(key, by, INCREMENT_OPTIONS, surplus));
}

export function deleteCall(keys: Bytes | Range, options: DeleteOptions): Call {
  checkKeysAndOptions("delete", keys, DELETE_OPTIONS, options);
  const { range, asText } = toKeyRange(keys);
  return new DeleteCall(range, options.previous === true ? asText : null);
}
