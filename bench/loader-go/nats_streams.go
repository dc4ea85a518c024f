//go:build nats
// +build nats

package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
)

// The writer stays at most this many records ahead of the slowest follower, as in raftkv's loader.
const followWindow = 1000

var madeStreams sync.Map

// subject creates the job's stream, with three replicas on disk, on first use.
func (w *worker) subject() (nats.JetStreamContext, string) {
	stream, name := w.conn.(*natsConnection).stream, w.run.job.Stream
	once, _ := madeStreams.LoadOrStore(name, new(sync.Once))
	once.(*sync.Once).Do(func() {
		config := nats.StreamConfig{Name: name, Subjects: []string{name}, Replicas: 3, Storage: nats.FileStorage}
		if _, err := stream.AddStream(&config); err != nil {
			fail(err)
		}
	})
	return stream, name
}

// JetStream has no atomic batch, so the records are sent together and all acknowledgements are awaited.
func appendRecords(ctx context.Context, w *worker) error {
	stream, name := w.subject()
	if w.run.job.OpsPerBatch == 1 {
		_, err := stream.Publish(name, w.nextValue())
		return err
	}
	acks := make([]nats.PubAckFuture, w.run.job.OpsPerBatch)
	for i := range acks {
		var err error
		if acks[i], err = stream.PublishAsync(name, w.nextValue()); err != nil {
			return err
		}
	}
	for _, ack := range acks {
		select {
		case <-ack.Ok():
		case err := <-ack.Err():
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// A connection preserves the order of its messages, so the clients that share it act as one ordered writer.
func writeStream(r *run) {
	r.job.Connections = 1
	closedLoop(r)
}

// Each record delivered to a follower is an operation, timed from its append.
func followStream(r *run) {
	w := r.newWorker(0)
	stream, name := w.subject()
	reached := make([]int64, r.job.Clients)
	for i := range reached {
		count := &reached[i]
		own := r.pool.at(i, r.job.Connections).(*natsConnection).stream
		follower, err := own.Subscribe(name, func(message *nats.Msg) {
			atomic.AddInt64(count, 1)
			r.done(time.UnixMicro(int64(binary.LittleEndian.Uint64(message.Data))), 1)
		}, nats.OrderedConsumer(), nats.DeliverNew())
		if err != nil {
			fail(fmt.Errorf("follower %d: %w", i, err))
		}
		defer follower.Unsubscribe()
	}
	for sent := int64(0); !r.stopped(); {
		slowest := sent
		for i := range reached {
			if count := atomic.LoadInt64(&reached[i]); count < slowest {
				slowest = count
			}
		}
		if sent-slowest > followWindow/2 {
			time.Sleep(time.Millisecond)
			continue
		}
		for ; sent < slowest+followWindow; sent++ {
			value := w.nextValue()
			binary.LittleEndian.PutUint64(value, uint64(time.Now().UnixMicro()))
			if _, err := stream.PublishAsync(name, value); err != nil {
				r.failed(err)
			}
		}
	}
}

func init() {
	operations["stream-append"] = appendRecords
	modes["stream-writer"] = writeStream
	modes["stream-follow"] = followStream
}
