// A whole protocol, built only on the public service: get, put and watch over HTTP, with Basic authentication.
//   GET /toy/KEY     PUT /toy/KEY     GET /toy/KEY?watch, which sends one line for each change
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Login, Protocol, RequestRefusal, Service, ServiceConnection } from "@raftkv/node";
import { singleKey } from "@raftkv/base";

const PATH = "/toy/";
const STATUS: Record<string, number> = { UNAUTHENTICATED: 401, LOGIN_FAILED: 401, PERMISSION_DENIED: 403 };

export function toyProtocol(service: Service): Protocol {
  return {
    handler: {
      isCall: ({ url }) => url?.startsWith(PATH) === true,
      call: (request, response) => void serve(service, request, response).catch(() => response.destroy()),
    },
  };
}

async function serve(service: Service, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const client = service.connect({
    get unsentBytes() {
      return response.writableLength;
    },
    onFull: () => undefined,
  });
  response.on("close", () => client.close());
  const login = await logIn(service, request);
  if ("code" in login) return refuse(response, login);
  const connection = client.as(login);
  const url = new URL(request.url ?? "", "http://toy");
  const key = Buffer.from(decodeURIComponent(url.pathname.slice(PATH.length)));
  if (request.method === "PUT") put(connection, key, Buffer.concat(await request.toArray()), response);
  else if (url.searchParams.has("watch")) await watch(connection, key, response);
  else get(connection, key, response);
}

async function logIn({ auth }: Service, request: IncomingMessage): Promise<Login | RequestRefusal> {
  const anonymous = auth.ofSocket(request.socket);
  const credentials = request.headers.authorization?.replace("Basic ", "");
  if (credentials === undefined) return anonymous;
  const [name = "", password = ""] = Buffer.from(credentials, "base64").toString().split(":");
  const result = await auth.login(anonymous, name, Buffer.from(password), () => !request.socket.destroyed);
  if ("code" in result) return result;
  return (await auth.ofTicket(anonymous, result.ticket ?? "")) ?? anonymous;
}

function get(connection: ServiceConnection, key: Buffer, response: ServerResponse): void {
  connection.query({
    needs: singleKey(key),
    linearizable: true,
    isLarge: false,
    deadlineMs: 0,
    run: ({ store }) => store.get(key),
    send(entry) {
      response.writeHead(entry === null ? 404 : 200).end(entry?.value);
      return entry?.value.length ?? 0;
    },
    refused: (refusal) => refuse(response, refusal),
  });
}

function put(connection: ServiceConnection, key: Buffer, value: Buffer, response: ServerResponse): void {
  connection.write({ kind: "put", key, value, lease: 0, wantPrevious: false }, 0, {
    done: (result) => (result.kind === "refused" ? refuse(response, result) : response.writeHead(204).end()),
    refused: (refusal) => refuse(response, refusal),
  });
}

async function watch(connection: ServiceConnection, key: Buffer, response: ServerResponse): Promise<void> {
  const watches = connection.watches({
    get unsentBytes() {
      return response.writableLength;
    },
    tell(_id, events) {
      for (const { change } of events)
        response.write(`${change.kind} ${Buffer.from(change.value).toString()}\n`);
    },
    compacted: () => response.end("COMPACTED\n"),
    denied: (_id, { code }) => response.end(`${code}\n`),
  });
  const spec = { range: singleKey(key), fromRevision: 0, wantPrevious: false, noPut: false, noDelete: false };
  const opened = (await watches.replay()) ?? watches.open(1, spec);
  if (typeof opened === "number") response.flushHeaders();
  else refuse(response, opened);
}

function refuse(response: ServerResponse, { code }: { readonly code: string }): void {
  response.writeHead(STATUS[code] ?? 503).end(code);
}
