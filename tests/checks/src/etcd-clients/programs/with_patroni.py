"""Simulates two Patroni nodes through Patroni's etcd class, without PostgreSQL. See ../main.ts for how it is run."""
import json
import os
import sys
import time

from patroni.dcs import get_dcs

endpoints = sys.argv[1].split(",")


def node(name):
    settings = {"scope": "demo", "name": name, "ttl": 60, "loop_wait": 10, "retry_timeout": 30}
    return get_dcs({**settings, "etcd3": {"hosts": endpoints}})


def seen(dcs, holds):
    """Patroni reads from a cache that a watch fills, so a change becomes visible after a delay."""
    deadline = time.monotonic() + 60
    while not holds(cluster := dcs.get_cluster()):
        if time.monotonic() > deadline:
            raise TimeoutError(cluster)
        time.sleep(0.05)
    return cluster


def leader_of(cluster):
    return cluster.leader.name if cluster.leader else None


one, two = node("one"), node("two")
print("at first:", leader_of(one.get_cluster()), leader_of(two.get_cluster()))
print("initialize:", bool(one.initialize(sysid="1")), bool(two.initialize(sysid="2")))
print("configuration:", bool(one.set_config_value(json.dumps({"ttl": 60}))))
for dcs in one, two:
    print("member:", dcs.touch_member({"conn_url": "postgres://127.0.0.1/postgres", "state": "running"}))
print("race:", bool(one.attempt_to_acquire_leader()), bool(two.attempt_to_acquire_leader()))
cluster = seen(two, lambda it: len(it.members) == 2 and leader_of(it))
print("the replica sees:", leader_of(cluster), sorted(it.name for it in cluster.members), cluster.initialize, cluster.config.data)
for ttl in 61, 62:
    print("configuration by its version:", bool(two.set_config_value(json.dumps({"ttl": ttl}), cluster.config.version)))
print("renew:", one.update_leader(seen(one, leader_of), 100))
print("position:", seen(two, lambda it: it.status.last_lsn).status.last_lsn)

print("kill the leader")
sys.stdin.readline()
print("renew:", one.update_leader(seen(one, leader_of), 200))
print("position:", seen(two, lambda it: it.status.last_lsn == 200).status.last_lsn)
print("race:", bool(two.attempt_to_acquire_leader()))
print("ask for a switchover:", bool(two.manual_failover("one", "two")))
cluster = seen(one, lambda it: it.failover and it.failover.candidate)
print("step down for:", cluster.failover.candidate, one.delete_leader(cluster.leader))
seen(two, lambda it: not leader_of(it))
print("race:", bool(two.attempt_to_acquire_leader()))
print("the old primary sees:", leader_of(seen(one, lambda it: leader_of(it) == "two")))

# The new primary takes a short lease and then stops renewing it.
two.set_ttl(5)
two.refresh_lease()
print("short lease:", bool(two.take_leader()))
seen(one, lambda it: not leader_of(it))
print("failover:", bool(one.attempt_to_acquire_leader()))
print("remove:", bool(one.delete_cluster()))
# Exit immediately, because Patroni's threads never stop.
os._exit(0)
