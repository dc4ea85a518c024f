import type { IncomingMessage, ServerResponse } from "node:http";
import type { Protocol, Service } from "@raftkv/node";
import { addressLimits, formatHostPort, openFilesMax, withinFiles } from "@raftkv/node";
import { CallBudget } from "./budget.js";
import { argumentsOf } from "./call.js";
import type { Call } from "./call.js";
import { beginAttempt } from "./calls/attempts.js";
import { CALLS } from "./calls/calls.js";
import { checkCall, checkHost, modeOf } from "./guard.js";
import { PageFiles } from "./page-files.js";
import { Refusal, sendJson, sendRefusal } from "./replies.js";
import { ConsoleUser } from "./console-user.js";

const FOLDER = "/console/";
const CALLS_FOLDER = `${FOLDER}api/`;

/** Serves the web console: the page at `/`, and its files and calls under `/console/`. */
export function consoleProtocol(service: Service): Protocol {
  if (service.options.console === "off") return {};
  const { advertiseClient, clientCertificates, witness } = service.options;
  const url = `${clientCertificates === null ? "http" : "https"}://${formatHostPort(advertiseClient)}/`;
  if (!witness) service.logger.info({ url }, `the console is at ${url}`);
  const files = new PageFiles();
  const budget = new CallBudget(withinFiles(addressLimits(service.options), openFilesMax()).httpRequests);
  const serve = async (request: IncomingMessage, response: ServerResponse, path: string): Promise<void> => {
    checkHost(request, service.options);
    if (path.startsWith(CALLS_FOLDER))
      await serveCall({ service, budget }, request, response, path.slice(CALLS_FOLDER.length));
    else
      await files.send(request.resume(), response, path === "/" ? "index.html" : path.slice(FOLDER.length));
  };
  return {
    handler: {
      serveOwnHttp(request, response) {
        const [path = ""] = (request.url ?? "").split("?");
        if (path !== "/" && !path.startsWith(FOLDER)) return false;
        serve(request, response, path).catch((error: unknown) => {
          if (response.destroyed) return;
          if (!(error instanceof Refusal))
            service.logger.error({ err: error }, "the console failed to answer");
          sendRefusal(response, error);
        });
        return true;
      },
    },
  };
}

async function serveCall(
  { budget, service }: { readonly service: Service; readonly budget: CallBudget },
  request: IncomingMessage,
  response: ServerResponse,
  name: string,
): Promise<void> {
  checkCall(request, service.options);
  if (!Object.hasOwn(CALLS, name))
    throw new Refusal("NOT_FOUND", "this node has no such call: reload the page, which may be out of date");
  const call = CALLS[name as keyof typeof CALLS] as Call;
  const user = await ConsoleUser.of(service, request, response);
  if (call.kind !== "open") user.admit();
  if (call.kind === "write" && modeOf(service) !== "on")
    throw new Refusal("READ_ONLY", "this console is read-only: start the node with --console on");
  budget.enter(user.isAdmitted ? "admitted" : "anonymous", user.sender, response);
  if (call.kind === "write") beginAttempt(user, response);
  const result = await call.run(user, await argumentsOf(call, user, response));
  if (call.kind === "read") budget.checkUnread();
  sendJson(response, 200, result);
}
