package main

import (
	"sync"
	"time"
)

// A signalled node may still answer requests that started this soon after the mark.
const graceMicros = 5000

// outage measures the gaps between acknowledgements after the mark, the moment when the leader was signalled.
type outage struct {
	lock sync.Mutex
	// The mark is in microseconds since 1970, and zero until it is set.
	mark    int64
	first   int64
	lastAll int64
	gapAll  int64
	last    []int64
	gap     []int64
}

func newOutage(clients int) *outage {
	o := &outage{last: make([]int64, clients), gap: make([]int64, clients)}
	now := time.Now().UnixMicro()
	o.lastAll = now
	for i := range o.last {
		o.last[i] = now
	}
	return o
}

func (o *outage) acknowledged(client int, begin time.Time) {
	o.lock.Lock()
	defer o.lock.Unlock()
	now := time.Now().UnixMicro()
	if o.mark > 0 {
		o.gap[client] = max(o.gap[client], now-o.last[client])
	}
	o.last[client] = now
	o.anybody(begin, now)
}

// A probe belongs to no client and only shows that writes succeed again.
func (o *outage) probed(begin time.Time) {
	o.lock.Lock()
	defer o.lock.Unlock()
	o.anybody(begin, time.Now().UnixMicro())
}

func (o *outage) anybody(begin time.Time, now int64) {
	if o.mark > 0 {
		o.gapAll = max(o.gapAll, now-o.lastAll)
		if o.first == 0 && begin.UnixMicro() > o.mark+graceMicros {
			o.first = now
			report(map[string]interface{}{"kind": "recovered", "at": now})
		}
	}
	o.lastAll = now
}

func (r *run) setMark(at float64) {
	r.outage.lock.Lock()
	r.outage.mark = int64(at)
	r.outage.lock.Unlock()
	time.AfterFunc(time.Duration(r.job.AfterMarkSeconds*float64(time.Second)), r.stop)
}

// All times are in microseconds. A client without an acknowledgement since the mark counts as waiting until now.
func (o *outage) result() map[string]int64 {
	o.lock.Lock()
	defer o.lock.Unlock()
	now := time.Now().UnixMicro()
	worst := int64(0)
	for i := range o.gap {
		worst = max(worst, o.gap[i])
		if o.last[i] < o.mark {
			worst = max(worst, now-o.last[i])
		}
	}
	if o.mark > 0 {
		o.gapAll = max(o.gapAll, now-o.lastAll)
	}
	first := int64(-1)
	if o.first > 0 {
		first = o.first - o.mark
	}
	return map[string]int64{"firstAckMicros": first, "gapMicros": o.gapAll, "clientGapMicros": worst}
}

func max(a, b int64) int64 {
	if a > b {
		return a
	}
	return b
}
