// This program compares RangeStream with Range through etcd 3.7's Go client. See ../range-stream.ts for how it is run.
package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"time"

	v3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func options(c *v3.Client) {
	var revision int64
	for at := range 60 {
		revision = must(c.Put(ctx, fmt.Sprintf("k/%02d", at*7%50), string(make([]byte, at*1500)))).Header.Revision
	}
	type opts = []v3.OpOption
	combinations := []opts{{}, {v3.WithPrefix()}, {v3.WithFromKey()}, {v3.WithRange("k/40")}, {v3.WithRange("a")}}
	for _, choices := range []opts{
		{v3.WithLimit(1), v3.WithLimit(35)},
		{v3.WithRev(revision - 20), v3.WithRev(revision + 1)},
		{v3.WithKeysOnly(), v3.WithCountOnly()},
		{v3.WithSerializable()},
		{v3.WithSort(v3.SortByKey, v3.SortAscend), v3.WithSort(v3.SortByModRevision, v3.SortNone)},
	} {
		for _, before := range combinations {
			for _, choice := range choices {
				combinations = append(combinations, append(opts{choice}, before...))
			}
		}
	}
	for at, chosen := range combinations {
		whole, wholeErr := c.Get(ctx, "k/01", chosen...)
		merged, err := v3.GetStreamToGetResponse(must(c.GetStream(ctx, "k/01", chosen...)))
		if fmt.Sprint(err) != fmt.Sprint(wholeErr) || !proto.Equal((*pb.RangeResponse)(whole), (*pb.RangeResponse)(merged)) {
			panic(fmt.Sprint("combination ", at, " differs: ", err, ", ", wholeErr))
		}
	}
	fmt.Println(len(combinations), "combinations of options give what Range gives")
}

// The keys are deleted and compacted after the first page, and the reader pauses then.
func large(c *v3.Client) {
	written, read, value := sha256.New(), sha256.New(), make([]byte, 100_000)
	for at := range 4_000 {
		must(rand.Read(value))
		written.Write(value)
		must(c.Put(ctx, fmt.Sprintf("large/%04d", at), string(value)))
	}
	pages := 0
	for page := range must(c.GetStream(ctx, "large/", v3.WithPrefix())) {
		for _, kv := range must(page.RangeResponse, page.Err()).Kvs {
			read.Write(kv.Value)
		}
		if pages++; pages == 1 {
			must(c.Compact(ctx, must(c.Delete(ctx, "large/", v3.WithPrefix())).Header.Revision))
			time.Sleep(3 * time.Second)
		}
	}
	if string(written.Sum(nil)) != string(read.Sum(nil)) {
		panic("the stream differs from what was written")
	}
	fmt.Println("400 MB came in", pages, "pages of one revision")
}

func main() {
	c := must(v3.New(v3.Config{Endpoints: os.Args[1:], DialTimeout: time.Minute, Logger: zap.NewNop()}))
	options(c)
	large(c)
}
