package main

import (
	"context"
	"encoding/binary"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const watchPrefix = "watched/"

// watchFanOut runs one writer and many watchers. Each delivered event is an operation, timed from its put.
func watchFanOut(r *run) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var watchers sync.WaitGroup
	for i := 0; i < r.job.Clients; i++ {
		client := r.pool.at(i, r.job.Connections).(*etcdConnection).client
		events := client.Watch(ctx, watchPrefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		<-events
		watchers.Add(1)
		go func() {
			defer watchers.Done()
			for answer := range events {
				if err := answer.Err(); err != nil && ctx.Err() == nil {
					r.failed(err)
				}
				for _, event := range answer.Events {
					sent := int64(binary.LittleEndian.Uint64(event.Kv.Value))
					r.done(time.UnixMicro(sent), 1)
				}
			}
		}()
	}
	w := r.newWorker(0)
	for !r.stopped() {
		value := append([]byte{}, w.nextValue()...)
		binary.LittleEndian.PutUint64(value, uint64(time.Now().UnixMicro()))
		asked, release := r.context()
		if err := w.conn.put(asked, watchPrefix+keyOf(w.random.Intn(r.job.Keys)), value); err != nil {
			r.failed(err)
		}
		release()
	}
	cancel()
	watchers.Wait()
}

// whileWatchingKeys runs a load with one watch on each key.
func whileWatchingKeys(r *run, load func(*run)) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var received int64
	for i := 0; i < r.job.Keys; i++ {
		client := r.pool.at(i, r.job.Connections).(*etcdConnection).client
		events := client.Watch(ctx, keyOf(r.job.FirstKey+i), clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		<-events
		go func() {
			for answer := range events {
				if err := answer.Err(); err != nil && ctx.Err() == nil {
					r.failed(err)
				}
				atomic.AddInt64(&received, int64(len(answer.Events)))
			}
		}()
	}
	load(r)
	if atomic.LoadInt64(&received) == 0 {
		fail(errors.New("the watches received no event"))
	}
}

func init() {
	modes["watch"] = watchFanOut
	modes["open-watched"] = func(r *run) { whileWatchingKeys(r, openLoop) }
	modes["closed-watched"] = func(r *run) { whileWatchingKeys(r, closedLoop) }
}
