// This program exercises etcd's official Go client. See ../main.ts for how it is run.
package main

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

var ctx = context.Background()
var endpoints = strings.Split(os.Args[1], ",")

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func connect(to ...string) *clientv3.Client {
	return must(clientv3.New(clientv3.Config{Endpoints: to, DialTimeout: time.Minute, Logger: zap.NewNop()}))
}

func session(c *clientv3.Client) *concurrency.Session {
	return must(concurrency.NewSession(c, concurrency.WithTTL(60)))
}

func keys(c *clientv3.Client) {
	for _, name := range []string{"c", "a", "d", "b", "e"} {
		must(c.Put(ctx, "kv/"+name, name))
	}
	changed := must(c.Put(ctx, "kv/a", "z", clientv3.WithPrevKV()))
	fmt.Println("previous:", changed.PrevKv)
	for from := "kv/"; ; {
		page := must(c.Get(ctx, from, clientv3.WithRange("kv0"), clientv3.WithLimit(2), clientv3.WithRev(changed.Header.Revision-1)))
		fmt.Println("page:", page.Kvs, page.Count, page.More)
		if !page.More {
			break
		}
		from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
	}
	fmt.Println("first created:", must(c.Get(ctx, "kv/", clientv3.WithFirstCreate()...)).Kvs)
	fmt.Println("last changed:", must(c.Get(ctx, "kv/", clientv3.WithLastRev()...)).Kvs)
	for range 2 {
		txn := must(c.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision("kv/once"), "=", 0)).
			Then(clientv3.OpPut("kv/once", "1")).Else(clientv3.OpGet("kv/once")).Commit())
		fmt.Println("create once:", txn.Succeeded, txn.Responses[0].GetResponseRange().GetKvs())
	}
	must(c.Compact(ctx, changed.Header.Revision))
	_, err := c.Get(ctx, "kv/a", clientv3.WithRev(2))
	fmt.Println("read of the past:", err)
	late := <-c.Watch(ctx, "kv/a", clientv3.WithRev(2))
	fmt.Println("watch of the past:", late.Err(), late.CompactRevision)
	fmt.Println("deleted:", must(c.Delete(ctx, "kv/", clientv3.WithPrefix())).Deleted)
}

func leases(c *clientv3.Client) {
	lease := must(c.Grant(ctx, 60))
	put := must(c.Put(ctx, "lease/a", "1", clientv3.WithLease(lease.ID)))
	fmt.Println("kept alive:", (<-must(c.KeepAlive(ctx, lease.ID))).TTL)
	life := must(c.TimeToLive(ctx, lease.ID, clientv3.WithAttachedKeys()))
	fmt.Printf("time to live: %d %s\n", life.GrantedTTL, life.Keys)
	must(c.Revoke(ctx, lease.ID))
	_, err := c.KeepAliveOnce(ctx, lease.ID)
	fmt.Println("after the revoke:", err, must(c.Get(ctx, "lease/a")).Count)
	put = must(c.Put(ctx, "lease/b", "1", clientv3.WithLease(must(c.Grant(ctx, 5)).ID)))
	fmt.Println("expired:", (<-c.Watch(ctx, "lease/b", clientv3.WithRev(put.Header.Revision+1))).Events[0].Type)
}

// Each worker increments one counter under a mutex, and another in an STM transaction.
func counters(c *clientv3.Client) {
	next := func(text string) string {
		number, _ := strconv.Atoi(text)
		return strconv.Itoa(number + 1)
	}
	must(c.Put(ctx, "count/mutex", "0"))
	var workers sync.WaitGroup
	for _, endpoint := range endpoints {
		workers.Add(1)
		go func() {
			defer workers.Done()
			own := connect(endpoint)
			defer own.Close()
			mutex := concurrency.NewMutex(session(own), "mutex")
			for range 10 {
				check(mutex.Lock(ctx))
				must(own.Put(ctx, "count/mutex", next(string(must(own.Get(ctx, "count/mutex")).Kvs[0].Value))))
				check(mutex.Unlock(ctx))
				must(concurrency.NewSTM(own, func(stm concurrency.STM) error {
					stm.Put("count/stm", next(stm.Get("count/stm")))
					return nil
				}))
			}
		}()
	}
	workers.Wait()
	for _, kv := range must(c.Get(ctx, "count/", clientv3.WithPrefix())).Kvs {
		fmt.Printf("%s: %s\n", kv.Key, kv.Value)
	}
}

func election(c *clientv3.Client) {
	first := session(c)
	one, two := concurrency.NewElection(first, "vote"), concurrency.NewElection(session(c), "vote")
	_, err := one.Leader(ctx)
	fmt.Println("before the campaign:", err)
	check(one.Campaign(ctx, "one"))
	seen := two.Observe(ctx)
	fmt.Printf("leads: %s\n", (<-seen).Kvs[0].Value)
	won := make(chan error)
	go func() { won <- two.Campaign(ctx, "two") }()
	check(one.Proclaim(ctx, "one again"))
	fmt.Printf("leads: %s\n", (<-seen).Kvs[0].Value)
	check(first.Close())
	check(<-won)
	fmt.Printf("leads: %s\n", (<-seen).Kvs[0].Value)
	fmt.Println("the old leader proclaims:", one.Proclaim(ctx, "late"))
}

// The watch and the lock's session start on the leader, so both must move to another member.
func failover() {
	c, survivor := connect(endpoints[0]), connect(endpoints[2])
	mutex := concurrency.NewMutex(session(c), "held")
	check(mutex.Lock(ctx))
	watch := c.Watch(ctx, "over/", clientv3.WithPrefix(), clientv3.WithPrevKV(), clientv3.WithCreatedNotify())
	<-watch
	must(c.Put(ctx, "over/a", "1"))
	fmt.Println("kill the leader")
	must(bufio.NewReader(os.Stdin).ReadString('\n'))
	must(survivor.Put(ctx, "over/a", "2"))
	last := must(survivor.Delete(ctx, "over/a")).Header.Revision
	c.SetEndpoints(endpoints...)
	for reached := int64(0); reached < last; {
		for _, event := range (<-watch).Events {
			fmt.Printf("event: %s %s=%s after %s\n", event.Type, event.Kv.Key, event.Kv.Value, valueOf(event))
			reached = event.Kv.ModRevision
		}
	}
	other := concurrency.NewMutex(session(survivor), "held")
	fmt.Println("while it is held:", other.TryLock(ctx))
	check(mutex.Unlock(ctx))
	fmt.Println("after the unlock:", other.TryLock(ctx))
}

func valueOf(event *clientv3.Event) string {
	if event.PrevKv == nil {
		return "nothing"
	}
	return string(event.PrevKv.Value)
}

func main() {
	c := connect(endpoints...)
	keys(c)
	leases(c)
	counters(c)
	election(c)
	fmt.Println("members:", len(must(c.MemberList(ctx)).Members))
	failover()
}
