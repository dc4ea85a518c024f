// Every queue that has had a job has a time stream. The nodes keep the names of all streams in memory, so these names
// reveal the queues of all namespaces without a scan of the keys.

const TIME_STREAM = /^(.*)queues\/([^/]+)\/v1\/time$/s;

/** Returns the queue that a stream tells the time to, or null for any other stream. */
export function queueOfTimeStream(
  stream: string,
): { readonly namespace: string; readonly name: string } | null {
  const [, namespace, name] = (stream.endsWith("/v1/time") ? TIME_STREAM.exec(stream) : null) ?? [];
  return namespace === undefined || name === undefined ? null : { namespace, name };
}
