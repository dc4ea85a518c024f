package main

import (
	"context"
	"fmt"
	"math/rand"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	progressEvery = 250 * time.Millisecond
	// A client pauses after an error, so that it does not flood a cluster that is down.
	afterError = time.Millisecond
	// An open loop queues at most this many requests that are due.
	openMax  = 20000
	openTick = 2 * time.Millisecond
	// An outage job also tries a new put at this interval, because all clients may be waiting for lost requests.
	probeEvery = 10 * time.Millisecond
)

// worker is one simulated client, with its own random generator.
type worker struct {
	index  int
	random *rand.Rand
	conn   connection
	run    *run
}

// operation sends one request and waits for its response.
type operation func(ctx context.Context, w *worker) error

type run struct {
	job          Job
	pool         *pool
	latencies    histogram
	operations   int64
	byConnection []int64
	errors       sync.Map
	stopping     chan struct{}
	stopOnce     sync.Once
	measuring    int32
	nextKey      int64
	outage       *outage
	lag          histogram
	due          chan time.Time
	pacing       sync.Mutex
	nextTurn     time.Time
}

func newRun(job Job, pool *pool) *run {
	r := &run{job: job, pool: pool, stopping: make(chan struct{}), due: make(chan time.Time, openMax)}
	r.byConnection = make([]int64, job.Connections)
	if job.Mode == "outage" || job.Mode == "steady" {
		r.outage = newOutage(job.Clients)
	}
	return r
}

func (r *run) stop() { r.stopOnce.Do(func() { close(r.stopping) }) }

func (r *run) stopped() bool {
	select {
	case <-r.stopping:
		return true
	default:
		return false
	}
}

func (r *run) newWorker(index int) *worker {
	random := rand.New(rand.NewSource(time.Now().UnixNano() + int64(index)))
	return &worker{index: index, random: random, conn: r.pool.at(index, r.job.Connections), run: r}
}

// All values are cut from these random bytes, one after another. Snappy looks back only 64 KiB.
var values = make([]byte, 8<<20)
var taken int64

func init() { rand.New(rand.NewSource(time.Now().UnixNano())).Read(values) }

// nextValue returns a value that does not compress, alone or with its neighbours. The caller must not change it.
func (w *worker) nextValue() []byte {
	size := int64(w.run.job.ValueBytes)
	// The odd length makes the values of a lap differ from those of the laps before.
	from := atomic.AddInt64(&taken, size) % (int64(len(values)) - size - 1)
	return values[from : from+size]
}

func (w *worker) randomKey() string { return keyOf(w.run.job.FirstKey + w.random.Intn(w.run.job.Keys)) }

func keyOf(number int) string {
	key := []byte("bench/00000000")
	for at := len(key) - 1; number > 0 && key[at] != '/'; at-- {
		key[at] = byte('0' + number%10)
		number /= 10
	}
	return string(key)
}

func (r *run) failed(err error) {
	code := codeOf(err)
	counter, _ := r.errors.LoadOrStore(code, new(int64))
	atomic.AddInt64(counter.(*int64), 1)
}

func (r *run) done(begin time.Time, count int64) {
	atomic.AddInt64(&r.operations, count)
	r.latencies.record(time.Since(begin).Microseconds())
}

func (r *run) context() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), time.Duration(r.job.TimeoutMs)*time.Millisecond)
}

func (r *run) execute() {
	body, ok := modes[r.job.Mode]
	if !ok {
		fail(fmt.Errorf("no mode %q", r.job.Mode))
	}
	finished := make(chan struct{})
	go func() {
		body(r)
		close(finished)
	}()
	ticker := time.NewTicker(progressEvery)
	defer ticker.Stop()
	tell := func(until <-chan time.Time) bool {
		for {
			select {
			case <-finished:
				return true
			case <-until:
				return false
			case <-ticker.C:
				report(map[string]interface{}{"kind": "progress", "operations": atomic.LoadInt64(&r.operations)})
			}
		}
	}
	tell(after(r.job.WarmupSeconds))
	r.latencies.reset()
	r.lag.reset()
	r.errors.Range(func(code, _ interface{}) bool { r.errors.Delete(code); return true })
	atomic.StoreInt64(&r.operations, 0)
	r.takeByConnection()
	atomic.StoreInt32(&r.measuring, 1)
	report(map[string]string{"kind": "measuring"})
	begin, cpu := time.Now(), cpuSeconds()
	until := after(r.job.Seconds)
	// A fill has no time limit.
	if r.job.Mode == "fill" {
		until = nil
	}
	tell(until)
	result := map[string]interface{}{
		"kind": "result", "seconds": time.Since(begin).Seconds(), "operations": atomic.LoadInt64(&r.operations),
		"latencies": r.latencies.pairs(), "sendLag": r.lag.pairs(), "cpuSeconds": cpuSeconds() - cpu,
		"byConnection": r.takeByConnection(),
	}
	errors := map[string]int64{}
	r.errors.Range(func(code, count interface{}) bool {
		errors[code.(string)] = atomic.LoadInt64(count.(*int64))
		return true
	})
	// Requests that are still queued are reported as errors.
	if late := len(r.due); late > 0 {
		errors["due, but not sent before the end"] = int64(late)
	}
	result["errors"] = errors
	r.stop()
	<-finished
	if r.outage != nil {
		result["outage"] = r.outage.result()
	}
	report(result)
}

// takeByConnection returns each connection's operations since the last call.
func (r *run) takeByConnection() []int64 {
	counts := make([]int64, len(r.byConnection))
	for i := range counts {
		counts[i] = atomic.SwapInt64(&r.byConnection[i], 0)
	}
	return counts
}

func after(seconds float64) <-chan time.Time {
	return time.After(time.Duration(seconds * float64(time.Second)))
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		fail(err)
	}
	return float64(usage.Utime.Nano()+usage.Stime.Nano()) / 1e9
}

// modes holds the shapes of load. Each returns once the run has stopped and no request is in flight.
var modes = map[string]func(*run){"closed": closedLoop, "fill": fill, "open": openLoop, "outage": outageLoop, "steady": closedLoop}

func (r *run) operation() operation {
	op, ok := operations[r.job.Operation]
	if !ok {
		fail(fmt.Errorf("no operation %q", r.job.Operation))
	}
	return op
}

// awaitTurn holds the clients of a steady job to its rate. After a stall they make up for one second at most.
func (r *run) awaitTurn() {
	if r.job.Mode != "steady" || r.job.RatePerSecond == 0 {
		return
	}
	r.pacing.Lock()
	turn := r.nextTurn
	if earliest := time.Now().Add(-time.Second); turn.Before(earliest) {
		turn = earliest
	}
	r.nextTurn = turn.Add(time.Duration(float64(time.Second) / r.job.RatePerSecond))
	r.pacing.Unlock()
	time.Sleep(time.Until(turn))
}

// closedLoop runs clients that each wait for a response before they send the next request.
func closedLoop(r *run) {
	op := r.operation()
	var callers sync.WaitGroup
	for i := 0; i < r.job.Clients; i++ {
		callers.Add(1)
		go func(w *worker) {
			defer callers.Done()
			for !r.stopped() {
				r.awaitTurn()
				ctx, cancel := r.context()
				begin := time.Now()
				err := op(ctx, w)
				cancel()
				if err != nil {
					r.failed(err)
					time.Sleep(afterError)
					continue
				}
				r.done(begin, 1)
				atomic.AddInt64(&r.byConnection[w.index%r.job.Connections], 1)
				if r.outage != nil {
					r.outage.acknowledged(w.index, begin)
				}
			}
		}(r.newWorker(i))
	}
	callers.Wait()
}

func outageLoop(r *run) {
	var probes sync.WaitGroup
	ticker := time.NewTicker(probeEvery)
	defer ticker.Stop()
	probes.Add(1)
	go func() {
		defer probes.Done()
		for index := 0; !r.stopped(); index++ {
			<-ticker.C
			w := r.newWorker(index)
			probes.Add(1)
			go func() {
				defer probes.Done()
				ctx, cancel := r.context()
				defer cancel()
				begin := time.Now()
				if err := w.conn.put(ctx, w.randomKey(), w.nextValue()); err == nil {
					r.outage.probed(begin)
				}
			}()
		}
	}()
	closedLoop(r)
	probes.Wait()
}

// fill puts each key once, starting at FirstKey.
func fill(r *run) {
	var callers sync.WaitGroup
	for i := 0; i < r.job.Clients; i++ {
		callers.Add(1)
		go func(w *worker) {
			defer callers.Done()
			for !r.stopped() {
				number := int(atomic.AddInt64(&r.nextKey, 1)) - 1
				if number >= r.job.Keys {
					return
				}
				for !r.stopped() {
					ctx, cancel := r.context()
					begin := time.Now()
					err := w.conn.put(ctx, keyOf(r.job.FirstKey+number), w.nextValue())
					cancel()
					if err == nil {
						r.done(begin, 1)
						break
					}
					r.failed(err)
					time.Sleep(afterError)
				}
			}
		}(r.newWorker(i))
	}
	callers.Wait()
}

// openLoop sends requests at a fixed rate. Latency counts from the time a request was due.
func openLoop(r *run) {
	op := r.operation()
	var callers sync.WaitGroup
	for i := 0; i < r.job.Clients; i++ {
		callers.Add(1)
		go func(w *worker) {
			defer callers.Done()
			for at := range r.due {
				ctx, cancel := r.context()
				err := op(ctx, w)
				cancel()
				if err != nil {
					r.failed(err)
				} else {
					r.done(at, 1)
				}
			}
		}(r.newWorker(i))
	}
	begin := time.Now()
	perTick := r.job.RatePerSecond * openTick.Seconds()
	sent := 0
	for tick := 1; !r.stopped(); tick++ {
		at := begin.Add(time.Duration(tick) * openTick)
		time.Sleep(time.Until(at))
		r.lag.record(time.Since(at).Microseconds())
		for ; float64(sent) < float64(tick)*perTick; sent++ {
			r.due <- at
		}
	}
	close(r.due)
	for range r.due {
	}
	callers.Wait()
}
