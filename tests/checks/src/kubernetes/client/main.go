// This program drives Kubernetes' storage client against the empty cluster at the endpoint in its argument. It prints
// one line for each answer, in a form that is the same for all correct servers, and ends with 1 at a wrong one.
package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/kubernetes"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apiserver/pkg/apis/example"
	examplev1 "k8s.io/apiserver/pkg/apis/example/v1"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/etcd3"
	"k8s.io/apiserver/pkg/storage/feature"
	"k8s.io/apiserver/pkg/storage/value/encrypt/identity"
	"k8s.io/utils/clock"
)

// With this padding, the pods fill several messages of a RangeStream.
const pods, paddingBytes = 600, 6_000

type scenario struct {
	ctx    context.Context
	client *kubernetes.Client
	store  storage.Interface
	// Revisions are printed as their distance from this one, the empty cluster's.
	base int64
}

func must[T any](result T, err error) T {
	check(err)
	return result
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func expect(holds bool, format string, args ...any) {
	if !holds {
		log.Fatalf(format, args...)
	}
}

func open(ctx context.Context, endpoint string) *scenario {
	scheme := runtime.NewScheme()
	metav1.AddToGroupVersion(scheme, metav1.SchemeGroupVersion)
	check(example.AddToScheme(scheme))
	check(examplev1.AddToScheme(scheme))
	codec := serializer.NewCodecFactory(scheme).LegacyCodec(examplev1.SchemeGroupVersion)
	client := must(kubernetes.New(clientv3.Config{Endpoints: []string{endpoint}}))
	versioner := storage.APIObjectVersioner{}
	store := must(etcd3.New(client, etcd3.NewCompactor(client.Client, 0, clock.RealClock{}, nil), codec,
		func() runtime.Object { return &example.Pod{} }, func() runtime.Object { return &example.PodList{} },
		"/registry", "/pods/", example.Resource("pods"), identity.NewEncryptCheckTransformer(),
		etcd3.NewDefaultLeaseManagerConfig(), etcd3.NewDefaultDecoder(codec, versioner), versioner))
	return &scenario{ctx, client, store, int64(must(store.GetCurrentResourceVersion(ctx)))}
}

func keyOf(number int) string {
	return fmt.Sprintf("/pods/shop/%04d", number)
}

func (s *scenario) since(version string) int64 {
	return must(strconv.ParseInt(version, 10, 64)) - s.base
}

func (s *scenario) create(number int) string {
	pod := &example.Pod{ObjectMeta: metav1.ObjectMeta{
		Namespace:   "shop",
		Name:        fmt.Sprintf("%04d", number),
		Labels:      map[string]string{"third": strconv.Itoa(number % 3)},
		Annotations: map[string]string{"padding": strings.Repeat("x", paddingBytes)},
	}}
	stored := &example.Pod{}
	check(s.store.Create(s.ctx, keyOf(number), pod, stored, 0))
	return stored.ResourceVersion
}

// change deletes every tenth pod, and updates its neighbour.
func (s *scenario) change() {
	move := func(old runtime.Object, _ storage.ResponseMeta) (runtime.Object, *uint64, error) {
		pod := old.(*example.Pod).DeepCopy()
		pod.Spec.NodeName = "moved"
		return pod, nil, nil
	}
	for number := 0; number < pods; number += 10 {
		check(s.store.Delete(s.ctx, keyOf(number), &example.Pod{}, nil, storage.ValidateAllObjectFunc, nil, storage.DeleteOptions{}))
		check(s.store.GuaranteedUpdate(s.ctx, keyOf(number+1), &example.Pod{}, false, nil, move, nil))
	}
}

func listOptions(version, selector string, limit int64) storage.ListOptions {
	options := storage.ListOptions{Recursive: true, ResourceVersion: version, Predicate: storage.Everything}
	options.Predicate.Limit = limit
	options.Predicate.Label = must(labels.Parse(selector))
	options.Predicate.GetAttrs = storage.DefaultNamespaceScopedAttr
	if version != "" {
		options.ResourceVersionMatch = metav1.ResourceVersionMatchExact
	}
	return options
}

// list reads all pages. An empty version means the present.
func (s *scenario) list(version, selector string, limit int64, wanted int) {
	options, found := listOptions(version, selector, limit), 0
	for {
		page, digest := &example.PodList{}, sha256.New()
		check(s.store.GetList(s.ctx, "/pods/", options, page))
		for _, pod := range page.Items {
			fmt.Fprintln(digest, pod.Name, s.since(pod.ResourceVersion), pod.Spec.NodeName)
		}
		found += len(page.Items)
		remaining := "unknown"
		if page.RemainingItemCount != nil {
			remaining = fmt.Sprint(*page.RemainingItemCount)
			expect(found+int(*page.RemainingItemCount) == wanted, "%s remain after %d of %d pods", remaining, found, wanted)
		}
		fmt.Printf("list %q, limit %d: %d pods at %d, %s remain, %x\n",
			selector, limit, len(page.Items), s.since(page.ResourceVersion), remaining, digest.Sum(nil)[:8])
		if page.Continue == "" {
			break
		}
		options = listOptions("", selector, limit)
		options.Predicate.Continue = page.Continue
	}
	expect(found == wanted, "the list has %d of %d pods", found, wanted)
}

// stream looks at each message of a RangeStream. Servers may cut the keys as they like, so only the last is printed.
func (s *scenario) stream(name, prefix string, options ...clientv3.OpOption) {
	keys, last := 0, ""
	for message := range must(s.client.GetStream(s.ctx, prefix, append(options, clientv3.WithPrefix())...)) {
		check(message.Err())
		expect(last == "", "%s: a message follows the header", name)
		page := message.RangeResponse
		keys += len(page.Kvs)
		expect(len(page.Kvs) > 0 || keys == 0, "%s: a message without keys follows %d keys", name, keys)
		if page.Header == nil {
			expect(len(page.Kvs) > 0 && !page.More && page.Count == 0, "%s: a message before the last has totals, or no keys", name)
		} else {
			last = fmt.Sprintf("revision %d, more %t, count %d", page.Header.Revision-s.base, page.More, page.Count)
		}
	}
	expect(last != "", "%s: no message has the header", name)
	fmt.Printf("stream, %s: %d keys, and the last message has %s\n", name, keys, last)
}

// watch starts from a version, or without one from the pods that exist.
func (s *scenario) watch(version string, events int) {
	watcher := must(s.store.Watch(s.ctx, "/pods/", storage.ListOptions{Recursive: true, ResourceVersion: version, Predicate: storage.Everything}))
	defer watcher.Stop()
	digest := sha256.New()
	for range events {
		event := <-watcher.ResultChan()
		pod, isPod := event.Object.(*example.Pod)
		expect(isPod, "the watch got %v", event)
		fmt.Fprintln(digest, event.Type, pod.Name, s.since(pod.ResourceVersion), pod.Spec.NodeName)
	}
	fmt.Printf("watch: %d events, %x\n", events, digest.Sum(nil)[:8])
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	s, past := open(ctx, os.Args[1]), ""
	for number := range pods {
		past = s.create(number)
	}
	s.change()
	const left = pods - pods/10
	for _, limit := range []int64{0, 7, 500, left, pods, pods + 1} {
		s.list("", "", limit, left)
		s.list(past, "", limit, pods)
		s.list(past, "third=1", limit, pods/3)
	}
	expect(feature.DefaultFeatureSupportChecker.Supports(storage.RangeStream), "the lists did without RangeStream")

	pastRevision := s.base + s.since(past)
	for _, limit := range []int64{0, 1, 10, 500, left, left + 1} {
		name, limited := fmt.Sprint("limit ", limit), clientv3.WithLimit(limit)
		s.stream(name, "/registry/", limited)
		s.stream(name+" in the past", "/registry/", limited, clientv3.WithRev(pastRevision))
		s.stream(name+" without values", "/registry/", limited, clientv3.WithKeysOnly())
		s.stream(name+" of the count", "/registry/", limited, clientv3.WithCountOnly())
		s.stream(name+" of nothing", "/nothing/", limited)
	}
	// etcd sorts each message by itself, so only a sort that fits in its first one can be compared.
	s.stream("sorted", "/registry/pods/shop/000", clientv3.WithSort(clientv3.SortByModRevision, clientv3.SortNone))

	s.watch(past, 2*pods/10)
	s.watch("0", left)
	stats := must(s.store.Stats(ctx))
	expect(stats.ObjectCount == left, "%d pods are counted", stats.ObjectCount)
	must(s.client.Compact(ctx, pastRevision+1))
	err := s.store.GetList(ctx, "/pods/", listOptions(past, "", 500), &example.PodList{})
	expect(apierrors.IsResourceExpired(err), "a compacted list got %v", err)
	err = s.store.GetList(ctx, "/pods/", listOptions("1000000", "", 500), &example.PodList{})
	expect(storage.IsTooLargeResourceVersion(err), "a list of the future got %v", err)
}
