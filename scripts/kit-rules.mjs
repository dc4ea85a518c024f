// Tests must use tests/kit to wait, draw seeds and start clusters, so that one fix to the kit helps every test.

const PRODUCT = /^packages\/[^/]+\/(?:src|bin)\//;
/** The kit itself is exempt, and so are these rules and their test, which quote the forbidden code. */
const EXEMPT = /^(?:tests\/kit\/|scripts\/kit-rules\.)/;
/** These folders test the cluster helpers that the product offers to its users. */
const OF_PRODUCT_CLUSTERS = /\/test\/testing\/|^(?:examples|scripts\/package|tests\/compatibility)\//;

const TEST_RULES = [
  {
    refused:
      /\b(?:function (?:until|eventually|waitFor|waitUntil)\b|const (?:until|eventually|waitFor|waitUntil) = (?:async |function|[(<]))/,
    says: "defines a way to wait: take `until` of @raftkv/kit",
  },
  {
    refused: /\benv(?:\.|\[["'])\w*SEED/,
    says: "reads a seed variable: take `seed` or `seeds` of @raftkv/kit",
  },
  {
    refused: /\.retries\(|--retries\b/,
    says: "runs a failed test again: find the cause of the failure",
  },
  {
    refused: /(?:\bthis|\))\.timeout\([\dA-Z]/,
    says: "sets a timeout of its own: the one in .mocharc.json applies to every test",
  },
  {
    refused: /\b(?:startTestCluster|TestNodes\.create)\(/,
    says: "starts a cluster of its own kind: take `startCluster` of @raftkv/kit/cluster",
    except: OF_PRODUCT_CLUSTERS,
  },
];
const PRODUCT_RULES = [
  { refused: /["']@raftkv\/kit|\/tests\/kit\//, says: "imports the tests' kit into the product" },
];

/** Returns a message for each line of the file that bypasses the kit. */
export function kitProblems(path, lines, isTest) {
  if (EXEMPT.test(path)) return [];
  const rules = PRODUCT.test(path) ? PRODUCT_RULES : isTest ? TEST_RULES : [];
  return rules
    .filter(({ except }) => except?.test(path) !== true)
    .flatMap(({ refused, says }) =>
      lines.flatMap((line, index) => (refused.test(line) ? [`${path}:${index + 1} ${says}`] : [])),
    );
}
