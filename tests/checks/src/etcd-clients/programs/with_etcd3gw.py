"""Exercises OpenStack's etcd3gw, which uses the JSON gateway. See ../main.ts for how it is run."""
import os
import sys

import etcd3gw
from etcd3gw.exceptions import Etcd3Exception


def describe(event):
    return event.get("type", "PUT"), event["kv"]["key"], event["kv"].get("value")


# This client supports only one endpoint. The last one is a follower, so it survives the kill.
host, port = sys.argv[1].split(",")[-1].split(":")
client = etcd3gw.client(host=host, port=int(port))
print("found the API at:", client.api_path)

for name in "cab":
    client.put("kv/" + name, name)
print("create:", client.create("kv/d", "1"), client.create("kv/d", "2"))
print("replace:", client.replace("kv/b", "b", "1"), client.replace("kv/b", "b", "2"))
print("get:", client.get("kv/a"), client.get("kv/none"))
for value, about in client.get_prefix("kv/", sort_order="descend", sort_target="mod"):
    print("found:", value, sorted(about.items()))
print("delete:", client.delete("kv/a"), client.delete("kv/a"), client.delete_prefix("kv/"))

lease = client.lease(60)
client.put("lease/a", "1", lease=lease)
print("lease:", lease.keys(), lease.refresh(), 0 < lease.ttl() <= 60)
print("revoke:", lease.revoke(), client.get("lease/a"), lease.ttl(), lease.refresh())
try:
    client.put("lease/a", "1", lease=lease)
except Etcd3Exception as error:
    print("put without its lease:", type(error).__name__, "requested lease not found" in error.detail_text)
events, cancel = client.watch("lease/b", start_revision=1)
client.put("lease/b", "1", lease=client.lease(5))
print("expired:", describe(next(events)), describe(next(events)))
cancel()
print("members:", sorted(member["name"] for member in client.members()), "leader" in client.status())

lock = client.lock("lock", ttl=60)
print("lock:", lock.acquire(), client.lock("lock").acquire())
events, cancel = client.watch_prefix("over/", start_revision=1)
client.put("over/a", "1")
print("kill the leader")
sys.stdin.readline()
client.put("over/a", "2")
client.delete("over/a")
for _ in range(3):
    print("event:", describe(next(events)))
cancel()
print("still held:", lock.is_acquired(), lock.refresh(), lock.release())
print("after the release:", client.lock("lock").acquire())
# Exit immediately, because watch threads may still be blocked on their sockets.
os._exit(0)
