const INTERRUPTS = ["SIGINT", "SIGTERM"] as const;
const tasks = new Set<() => void>();

/** Runs `task` when this process exits or is interrupted. Returns a function that cancels the task. */
export function atExit(task: () => void): () => void {
  if (tasks.size === 0) listen("on");
  tasks.add(task);
  return () => {
    if (tasks.delete(task) && tasks.size === 0) listen("off");
  };
}

function listen(how: "on" | "off"): void {
  process[how]("exit", runTasks);
  for (const signal of INTERRUPTS) process[how](signal, interrupted);
}

function runTasks(): void {
  // The latest task runs first, so that a node is killed before its disk is removed.
  for (const task of [...tasks].reverse()) task();
  tasks.clear();
  // The listeners go last, because they keep a second Ctrl-C from ending the tasks.
  listen("off");
}

/** A signal kills a process without an `exit` event. The signal is raised again after the tasks have run. */
function interrupted(signal: NodeJS.Signals): void {
  runTasks();
  process.kill(process.pid, signal);
}
