// Servers with a main process and a worker. Each answers a request on `port` by asking the test's own `upstream`.
export interface Server {
  readonly command: readonly string[];
  readonly files: Readonly<Record<string, string>>;
  /** The output matches this once all workers handle signals. */
  readonly ready?: RegExp;
  /** Returns the signals that the server's output reports. */
  readonly signals: (output: string) => string[];
}

export interface Ports {
  readonly port: number;
  readonly upstream: number;
}

const captures = (output: string, pattern: RegExp): string[] =>
  [...output.matchAll(pattern)].map(([, text = ""]) => text);

/** The main process drains at its first SIGTERM or SIGINT, and fails at a second. Any signal ends the worker. */
export function ownServer({ port, upstream }: Ports): Server {
  const source = `const http = require("node:http");
    const role = process.send ? "worker" : "main";
    const hear = (act) => ["SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT", "SIGUSR1"].forEach((signal) =>
      process.on(signal, () => { require("node:fs").writeSync(1, role + " got " + signal + "\\n"); act(signal); }));
    if (role === "worker") {
      hear(() => process.exit(1));
      process.on("message", (path) => path === "end" ? process.exit(0) :
        http.get({ port: ${upstream}, host: "127.0.0.1", path, agent: false }, (reply) => process.send(reply.resume().statusCode)));
      setInterval(() => {}, 1000);
      process.send("ready");
    } else {
      const worker = require("node:child_process").fork(__filename);
      const server = http.createServer((request, reply) => {
        const fail = () => reply.writeHead(502).end();
        if (!worker.connected) return fail();
        worker.once("exit", fail).once("message", () => { worker.off("exit", fail); reply.end(); }).send(request.url);
      });
      let isEnding = false;
      hear((signal) => {
        if (signal !== "SIGTERM" && signal !== "SIGINT") return;
        if (isEnding) process.exit(9);
        isEnding = true;
        process.exitCode = 7;
        server.close(() => worker.connected && worker.send("end", () => {}));
      });
      worker.once("message", () => server.listen(${port}, "127.0.0.1"));
    }`;
  return {
    command: [process.execPath, "server.cjs"],
    files: { "server.cjs": source },
    // A report may follow "killing shell...", which su and runuser print without a line end.
    signals: (output) => captures(output, /((?:main|worker) got \w+)$/gm).toSorted(),
  };
}

export function gunicorn({ port, upstream }: Ports): Server {
  const app = `import http.client
print("loaded", flush=True)
def app(environ, start):
    upstream = http.client.HTTPConnection("127.0.0.1", ${upstream})
    upstream.request("GET", environ["PATH_INFO"])
    upstream.getresponse()
    start("200 OK", [])
    return [b""]
`;
  return {
    command: ["gunicorn", "--workers", "2", "--bind", `127.0.0.1:${port}`, "app:app"],
    files: { "app.py": app },
    // A worker that is still starting loses SIGTERM, and its master then waits for it for 30 seconds.
    ready: /loaded[^]*loaded/,
    signals: (output) => captures(output, /Handling signal: (\w+)/g),
  };
}

export function nginx({ port, upstream }: Ports): Server {
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path tmp;`);
  const settings = `daemon off; worker_processes 2; pid nginx.pid; error_log stderr notice; events {}
    http { access_log off; ${paths.join(" ")}
      server { listen 127.0.0.1:${port}; location / { proxy_pass http://127.0.0.1:${upstream}; } } }`;
  return {
    command: ["nginx", "-p", ".", "-c", "nginx.conf", "-e", "stderr"],
    files: { "nginx.conf": settings },
    // The main process logs first. A worker may be told to exit before it has logged its own signal.
    signals: (output) => {
      const [main] = captures(output, /\[notice\] (\d+)#/g);
      return captures(output, new RegExp(` ${main}#\\d+: signal \\d+ \\((SIG(?!CHLD|IO|ALRM)\\w+)`, "g"));
    },
  };
}
