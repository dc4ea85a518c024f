"""Exercises the Python package etcd3. See ../main.ts for how it is run."""
import sys
import threading

import etcd3


def connect(endpoint):
    host, port = endpoint.split(":")
    return etcd3.client(host, int(port), timeout=60)


def describe(event):
    return type(event).__name__, event.key, event.value


endpoints = sys.argv[1].split(",")
# This client supports only one endpoint. The last one is a follower, so it survives the kill.
client = connect(endpoints[-1])

for name in "cab":
    client.put("kv/" + name, name)
print("previous:", client.put("kv/a", "z", prev_kv=True).prev_kv.value)
for value, about in client.get_prefix("kv/", sort_order="descend", sort_target="mod"):
    print("found:", about.key, value, about.version, about.create_revision, about.mod_revision)
print("replace:", client.replace("kv/b", "b", "1"), client.replace("kv/b", "b", "2"))
print("put once:", client.put_if_not_exists("kv/d", "1"), client.put_if_not_exists("kv/d", "2"))
ops = client.transactions
succeeded, results = client.transaction(
    compare=[ops.version("kv/a") > 1, ops.value("kv/c") == "c"],
    success=[ops.get("kv/a"), ops.delete("kv/c")],
    failure=[],
)
print("transaction:", succeeded, results[0][0][0], results[1].response_delete_range.deleted)
deleted = client.delete_prefix("kv/")
print("deleted:", deleted.deleted)
client.compact(deleted.header.revision)
try:
    next(client.watch("kv/a", start_revision=2)[0])
except etcd3.exceptions.RevisionCompactedError as error:
    print("compacted:", error.compacted_revision)

lease = client.lease(60, lease_id=2**62 + 1)
client.put("lease/a", "1", lease=lease)
print("lease:", lease.id, lease.granted_ttl, list(lease.keys), lease.refresh()[0].TTL, client.get("lease/a")[1].lease_id)
lease.revoke()
print("after the revoke:", client.get("lease/a"), lease.remaining_ttl)
events, cancel = client.watch("lease/b")
client.put("lease/b", "1", lease=client.lease(5))
print("expired:", describe(next(events)), describe(next(events)))
cancel()


def count(endpoint):
    own = connect(endpoint)
    for _ in range(5):
        while True:
            value = own.get("count")[0]
            if own.replace("count", value, str(int(value) + 1)):
                break


client.put("count", "0")
workers = [threading.Thread(target=count, args=(endpoint,)) for endpoint in endpoints]
for worker in workers:
    worker.start()
for worker in workers:
    worker.join()
print("counted:", client.get("count")[0])
print("members:", sorted(member.name for member in client.members), client.status().leader is not None)

lock = client.lock("lock", ttl=60)
print("lock:", lock.acquire(), client.lock("lock").acquire(timeout=0))
events, cancel = client.watch_prefix("over/")
client.put("over/a", "1")
print("kill the leader")
sys.stdin.readline()
client.put("over/a", "2")
client.delete("over/a")
for _ in range(3):
    print("event:", describe(next(events)))
cancel()
print("still held:", lock.is_acquired(), lock.refresh()[0].TTL, lock.release())
print("after the release:", client.lock("lock").acquire())
