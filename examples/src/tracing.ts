// Joins raftkv's diagnostics channels to OpenTelemetry, so that a trace follows a request into its job. Import this file
// before any other, because the instrumentation must see `node:http` being loaded.
import { subscribe } from "node:diagnostics_channel";
import { ROOT_CONTEXT, SpanKind, SpanStatusCode, context, propagation, trace } from "@opentelemetry/api";
import type { Span } from "@opentelemetry/api";
import { HttpInstrumentation } from "@opentelemetry/instrumentation-http";
import { ConsoleSpanExporter, NodeTracerProvider, SimpleSpanProcessor } from "@opentelemetry/sdk-trace-node";
import type { JobAddMessage, JobAttemptMessage, RequestMessage } from "raftkv";

// This example prints its spans if TRACES is set. A real service would export them to its collector.
const spanProcessors = process.env["TRACES"] ? [new SimpleSpanProcessor(new ConsoleSpanExporter())] : [];
new NodeTracerProvider({ spanProcessors }).register();
new HttpInstrumentation().enable();

const tracer = trace.getTracer("raftkv");
const spans = new WeakMap<object, Span>();

subscribe("raftkv:job:add", (message) =>
  propagation.inject(context.active(), (message as JobAddMessage).trace),
);
subscribe("raftkv:job:start", (message) => {
  const job = message as JobAttemptMessage;
  const parent = propagation.extract(ROOT_CONTEXT, job.trace);
  const attributes = { "messaging.message.id": job.id };
  const span = tracer.startSpan(`process ${job.queue}`, { kind: SpanKind.CONSUMER, attributes }, parent);
  job.around = (handler) => context.with(trace.setSpan(parent, span), handler);
  spans.set(job, span);
});
subscribe("raftkv:request:start", (message) => {
  // The client's own requests, such as those that renew a lease, belong to no trace.
  if (trace.getActiveSpan()?.isRecording() !== true) return;
  const request = message as RequestMessage;
  spans.set(request, tracer.startSpan(`raftkv ${request.operation}`, { kind: SpanKind.CLIENT }));
});
for (const name of ["raftkv:job:end", "raftkv:request:end"])
  subscribe(name, (message) => {
    const [span, { error }] = [spans.get(message as object), message as RequestMessage];
    if (error instanceof Error) span?.setStatus({ code: SpanStatusCode.ERROR, message: error.message });
    span?.end();
  });
