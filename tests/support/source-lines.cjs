// Makes the stack traces of this process name the sources. It costs nothing until a trace is read.
"use strict";
// oxlint-disable-next-line import/no-unassigned-import -- at the first trace, a test may have replaced the functions of `fs`
require("../../packages/cli/bin/stack-traces.cjs");
require("../../packages/cli/bin/load-bundle.cjs").translateStackTraces();
