import { Machine } from "./system/machine.js";
import { World } from "./system/world.js";

export const ADDRESS = "10.0.0.1";

/** Runs a script in the only process of a new world, without the product. The tests of the stand-ins use this. */
export function runAlone<T>(seed: number, script: (machine: Machine) => Promise<T>): Promise<T> {
  const world = new World(seed);
  const machine = new Machine(world, "alone", ADDRESS);
  world.network.machines.set(ADDRESS, machine);
  const process = machine.spawn((error) => world.fail(error));
  return world.run(process, () => script(machine));
}

/** Returns the result of `act`, or the code of its error. */
export async function outcomeOf(act: () => unknown): Promise<unknown> {
  try {
    return await act();
  } catch (error) {
    return { failed: (error as NodeJS.ErrnoException).code ?? String(error) };
  }
}
