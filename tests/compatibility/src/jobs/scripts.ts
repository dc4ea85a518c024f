// Ordinary scripts, which this build must run as the last release does.
// `./act NAME` stands for a program (see trial.ts). The script ends normally once `step` does, and `daemon` must be left alone.

export const ENDINGS = ["a normal end", "SIGTERM", "Ctrl-C", "a lost lock"] as const;
export type Ending = (typeof ENDINGS)[number];
export type Wrapper = "lock" | "register" | "config run" | "config watch";

export interface Script {
  readonly text: string;
  /** The endings that apply. */
  readonly endings: readonly Ending[];
  /** If true, the short form of the test runs the script too, through its first ending. */
  readonly isBrief?: boolean;
  /** The commands that run the script, from the outside in. The default is `lock`. */
  readonly under?: readonly Wrapper[];
  /** The innermost `--grace`, for a script whose programs raftkv alone must bring to an end. */
  readonly grace?: string;
  /** The options with which `lock` leaves a job more time after a loss. */
  readonly margin?: string;
  /** A command that must succeed on this machine. */
  readonly needs?: string;
}

const first = (ending: Ending): Ending[] => [ending, ...ENDINGS.filter((other) => other !== ending)];
const [NORMAL, TERM, CTRL_C, LOST] = [
  first("a normal end"),
  first("SIGTERM"),
  first("Ctrl-C"),
  first("a lost lock"),
];

/** At Ctrl-C a shell waits for its foreground command, so a script whose command goes on does not end. */
const WITHOUT_CTRL_C: readonly Ending[] = ["SIGTERM", "a lost lock", "a normal end"];

/** These start a session for any user but root. */
const [SU, RUNUSER] = ["su nobody -s /bin/sh -c", "runuser nobody -s /bin/sh -c"];
const QUIETLY = ">/dev/null 2>&1 </dev/null";

export const SCRIPTS: Readonly<Record<string, Script>> = {
  "one program": { text: "exec ./act step", endings: CTRL_C },
  "a failing script": { text: "./act step; exit 3", endings: NORMAL },
  "a pipeline": { text: "./act step | cat | cat", endings: LOST },
  "a background job": { text: "./act helper & ./act step", endings: NORMAL },
  "parallel jobs": { text: "./act helper & ./act step & wait $!", endings: CTRL_C },
  "an orphan": { text: "(./act helper &); ./act step", endings: CTRL_C, isBrief: true },
  nohup: { text: `nohup ./act helper ${QUIETLY} & ./act step`, endings: TERM },
  "a cleared environment": { text: 'env -i PATH="$PATH" ./act step; true', endings: LOST, isBrief: true },
  "a slow cleanup": { text: "./act step slowly; true", endings: WITHOUT_CTRL_C },
  "a trap that exits": { text: "trap 'exit 9' TERM INT; ./act step", endings: LOST },
  "a trap that stops its helper": {
    text: "./act helper & trap 'kill $! 2>/dev/null' EXIT; trap 'exit 9' TERM INT; ./act step",
    endings: NORMAL,
  },
  "a step that ignores signals": {
    text: "(trap '' TERM INT; exec ./act step); true",
    endings: WITHOUT_CTRL_C,
    grace: "100ms",
  },
  "a step under timeout": {
    text: "timeout --foreground 300 ./act step; true",
    endings: CTRL_C,
  },
  "a background job under timeout": { text: "timeout 300 ./act helper & ./act step", endings: NORMAL },
  xargs: { text: "echo one | xargs -I{} ./act step; true", endings: TERM },
  flock: { text: "flock file ./act step; true", endings: LOST },
  "a deploy that starts a server": {
    text: `setsid nohup ./act daemon ${QUIETLY} & ./act step`,
    endings: TERM,
    isBrief: true,
  },
  "a daemon that forks twice": { text: "(setsid ./act daemon &); ./act step", endings: LOST },
  "a deploy that times out": {
    // SIGALRM is how timeout learns that its time is up.
    text: "exec timeout 300 sh -c 'setsid ./act daemon & ./act step && kill -ALRM $PPID && exec sleep 300'",
    endings: NORMAL,
    isBrief: true,
  },
  "a deploy that is killed": { text: "setsid ./act daemon & ./act step; kill -KILL $$", endings: NORMAL },
  "a build tool with a daemon": {
    text: `'${process.execPath}' -e 'child_process.spawn("./act", ["daemon"], { detached: true, stdio: "ignore" }).unref()'; ./act step`,
    endings: CTRL_C,
  },
  "a database that lets its workers finish": {
    text: "setsid ./act daemon & trap 'echo exit >daemon.in; wait' EXIT; trap 'exit 9' TERM INT; ./act step",
    endings: TERM,
  },
  "a step under su": {
    text: `${SU} './act step; true'; true`,
    endings: TERM,
    isBrief: true,
    needs: `${SU} true`,
  },
  "a slow cleanup under runuser": {
    text: `${RUNUSER} './act step slowly; true'; true`,
    endings: WITHOUT_CTRL_C,
    needs: `${RUNUSER} true`,
  },
  "a server that su has left": {
    text: `${SU} 'nohup ./act daemon ${QUIETLY} &'; ./act step`,
    endings: TERM,
    needs: `${SU} true`,
  },
  "a detached su": { text: `setsid ${SU} './act daemon' & ./act step`, endings: TERM, needs: `${SU} true` },
  "a command that starts a session on a terminal": {
    text: "exec setsid sh -c './act step & wait'",
    endings: ["Ctrl-C"],
  },
  "a service that traps SIGTERM, with a server in the foreground": {
    // `act` changes its own input, and `timeout` keeps the shell's.
    text: "trap 'exit 9' TERM INT; timeout --foreground 300 ./act step",
    endings: TERM,
    under: ["lock", "register"],
    grace: "6s",
  },
  "a service that traps SIGTERM, with a server that has no input": {
    text: "trap 'exit 9' TERM INT; ./act step </dev/null",
    endings: TERM,
    under: ["lock", "config run", "register"],
    grace: "6s",
    // The server passes for a background one, which waits for half of the grace even after a lost lock.
    margin: "--ttl=20s --margin=40",
  },
  "a service that traps SIGTERM, with a server in the background": {
    text: "trap 'exit 9' TERM; ./act step & wait",
    endings: LOST,
    under: ["lock", "register"],
    grace: "6s",
    // The trap may have passed the signal on, so the server gets raftkv's only after half of the grace.
    margin: "--ttl=20s --margin=40",
  },
  "a service under su": {
    text: `exec ${SU} './act step; true'`,
    endings: ["SIGTERM", "a lost lock", "a normal end"],
    under: ["lock", "register"],
    grace: "1h",
    needs: `${SU} true`,
  },
  "a reload": {
    text: "setsid ./act daemon & ./act step; true",
    endings: ["SIGTERM", "Ctrl-C"],
    under: ["config watch"],
  },
};
