import { useLayoutEffect, useState } from "preact/hooks";

/** Holds a value that outlasts the components that show it. A component that calls `use` is drawn again at each `set`. */
export function shared<Value>(value: Value) {
  const readers = new Set<(fresh: object) => void>();
  return {
    get: (): Value => value,
    set: (next: Value): void => {
      value = next;
      for (const redraw of readers) redraw({});
    },
    use(): Value {
      const [, redraw] = useState({});
      useLayoutEffect(() => {
        readers.add(redraw);
        return () => void readers.delete(redraw);
      }, []);
      return value;
    },
  };
}
