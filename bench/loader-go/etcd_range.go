package main

import (
	"context"
	"fmt"

	"go.etcd.io/etcd/clientv3"
)

// A range reads all its keys in one response, because etcd's client does not page.
func init() {
	operations["range"] = func(ctx context.Context, w *worker) error {
		rangeKeys := w.run.job.RangeKeys
		from := w.run.job.FirstKey + w.random.Intn(w.run.job.Keys-rangeKeys+1)
		client := w.conn.(*etcdConnection).client
		found, err := client.Get(ctx, keyOf(from), clientv3.WithRange(keyOf(from+rangeKeys)))
		if err == nil && len(found.Kvs) != rangeKeys {
			return fmt.Errorf("%d keys where %d are", len(found.Kvs), rangeKeys)
		}
		return err
	}
}
