// An unknown field usually causes only a warning. This file lists the exceptions: fields by which the caller tried to
// restrict a call that destroys data or grants access. Ignoring such a field would do harm that cannot be undone.

interface Restriction {
  /** The calls that lack such an option, by the names that their messages use. */
  readonly calls: readonly string[];
  /** Matches a field's name in lower case, without dashes and underscores. */
  readonly names: RegExp;
  /** If the caller also gives one of these options, the field is taken for the program's own data and tolerated. */
  readonly unless?: readonly string[];
  readonly advice: string;
}

const PUTS = ["put", "tx.put"];
const DELETIONS = ["delete", "del"];
const GRANTS = ["auth.allow", "auth.grant", "auth.addUser"];
const OTHER_REMOVALS = ["trim", "purge", "remove", "compact", "revoke", "revokeLease", "members.remove"];

const RESTRICTIONS: readonly Restriction[] = [
  {
    calls: [...PUTS, ...DELETIONS, ...GRANTS, ...OTHER_REMOVALS, "commit", "stm"],
    names: /^dryrun$/,
    advice: "the call would take effect",
  },
  {
    calls: [...PUTS, ...DELETIONS, "trim", "commit"],
    names:
      /^(?:onlyif.*|if(?:absent|notexists?|missing|(?:none)?match|value|version|(?:mod)?revision)?|nx|xx|prev(?:value|exist|index)|expected(?:value|version|(?:mod)?revision)|fence|matchseq)$/,
    advice: "the call would take effect unconditionally; put the condition in a transaction",
  },
  {
    calls: PUTS,
    names: /^ifexists?$/,
    advice: "the call would take effect unconditionally; put the condition in a transaction",
  },
  {
    calls: PUTS,
    names: /^(?:ex|px|ttl.+|expir(?:es?|y|ation)(?:in|at|after|ttl|ms|seconds)?)$/,
    unless: ["ttlSeconds", "lease", "keepTtl"],
    advice: 'the key would never expire; did you mean "ttlSeconds"?',
  },
  {
    calls: GRANTS,
    names: /^(?:ttl.*|lease|expir(?:es?|y|ation)(?:in|at|after|ms|seconds)?|readonly)$/,
    advice: "the access would be granted in full, and for good",
  },
];

/** The fields that would select only a part of a range, or of a queue's jobs. */
const SELECTING =
  /^(?:limit|countonly|revision|(?:min|max)(?:mod|create)revision|prefix|suffix|(?:start|end|from|to)(?:key|at|after|before)?|rangeend|stop|until|before|after|[gl]te?|olderthan.*|filter|where|match|pattern|except|exclude)$/;

/** A switch that is off and a revision of 0 restrict nothing. */
function isSet(name: string, value: unknown): boolean {
  if (value === undefined || value === null || value === false) return false;
  return value !== 0 || !/^(?:m(?:in|ax)\w+R|r)evision$/.test(name);
}

function normalized(name: string): string {
  return name.toLowerCase().replaceAll(/[-_]/g, "");
}

/** Returns why `call` must not ignore the field `name` of `given`, or null if it may. */
export function whyNotIgnored(call: string, given: object, name: string): string | null {
  const restriction = RESTRICTIONS.find(
    ({ calls, names }) => calls.includes(call) && names.test(normalized(name)),
  );
  if (restriction === undefined || !isSet(name, Reflect.get(given, name))) return null;
  return restriction.unless?.some((option) => isSet(option, Reflect.get(given, option))) === true
    ? null
    : restriction.advice;
}

/** Returns whether the field `name` of `given` tries to limit the call to a part of its range or queue. */
export function selectsPart(given: object, name: string): boolean {
  return SELECTING.test(normalized(name)) && isSet(name, Reflect.get(given, name));
}
