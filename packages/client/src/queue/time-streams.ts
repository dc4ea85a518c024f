// A queue reads the cluster's time by appending to its "time stream", so every queue that has had a job has one. The
// nodes keep all stream names in memory, so these names reveal the queues of all namespaces without a scan of the keys.

const TIME_STREAM = /^(.*)queues\/([^/]+)\/v1\/time$/s;

/** Returns the queue that owns a time stream, or null for any other stream. */
export function queueOfTimeStream(
  stream: string,
): { readonly namespace: string; readonly name: string } | null {
  const [, namespace, name] = (stream.endsWith("/v1/time") ? TIME_STREAM.exec(stream) : null) ?? [];
  return namespace === undefined || name === undefined ? null : { namespace, name };
}
