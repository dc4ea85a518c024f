// .mocharc.json loads this file for its hooks, which close whatever a test has left open.

interface Closable {
  close(): unknown;
}

/** Maps each open resource to the test or file that owns it. Null means the file whose next test is about to begin. */
const owners = new Map<Closable, Mocha.Test | string | null>();
let runningTest: Mocha.Test | null = null;

/**
 * Closes `thing` after the current test, whether it passes or fails. A resource opened in a `before` hook is closed
 * after the last test of its file. `close` must be idempotent.
 */
export function closeWithTest<T extends Closable>(thing: T): T {
  owners.set(thing, runningTest);
  return thing;
}

/** Undoes `closeWithTest`, so that a long run does not retain closed resources. */
export function forget(thing: Closable): void {
  owners.delete(thing);
}

/** Closes all resources in reverse order, and then throws the first error. */
export async function closeAll(things: readonly Closable[]): Promise<void> {
  const errors: unknown[] = [];
  for (const thing of things.toReversed()) {
    forget(thing);
    try {
      await thing.close();
    } catch (error) {
      errors.push(error);
    }
  }
  if (errors.length > 0) throw errors[0];
}

function closeOwnedBy(isOver: (owner: Mocha.Test | string | null) => boolean): Promise<void> {
  return closeAll([...owners].flatMap(([thing, owner]) => (isOver(owner) ? [thing] : [])));
}

export const closeEverything = (): Promise<void> => closeOwnedBy(() => true);

export const mochaHooks: Mocha.RootHookObject = {
  beforeEach(this: Mocha.Context) {
    runningTest = this.currentTest ?? null;
    const file = runningTest?.file ?? "";
    for (const [thing, owner] of owners) if (owner === null) owners.set(thing, file);
    return closeOwnedBy((owner) => owner !== file);
  },
  afterEach() {
    const test = runningTest;
    runningTest = null;
    return closeOwnedBy((owner) => owner === test);
  },
  afterAll: closeEverything,
};
