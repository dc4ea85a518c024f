package main

import (
	"context"

	"go.etcd.io/etcd/clientv3"
)

// Each batch is one transaction. To keep the order, it is answered before the next one is sent.
func init() {
	operations["append"] = func(ctx context.Context, w *worker) error {
		puts := make([]clientv3.Op, w.run.job.OpsPerBatch)
		used := map[string]bool{}
		for i := range puts {
			key := w.randomKey()
			// A transaction may not put the same key twice.
			for used[key] {
				key = w.randomKey()
			}
			used[key] = true
			puts[i] = clientv3.OpPut(key, string(w.nextValue()))
		}
		_, err := w.conn.(*etcdConnection).client.Txn(ctx).Then(puts...).Commit()
		return err
	}
}
