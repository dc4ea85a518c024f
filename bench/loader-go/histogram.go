package main

import (
	"math/bits"
	"sync/atomic"
)

// histogram counts microseconds. It is exact up to 255 and then has 128 buckets per power of two.
const (
	subBits = 7
	buckets = 40 << subBits
)

type histogram struct{ counts [buckets]int64 }

func bucketOf(micros int64) int {
	if micros < 0 {
		micros = 0
	}
	shift := bits.Len64(uint64(micros)) - (subBits + 1)
	if shift <= 0 {
		return int(micros)
	}
	index := shift<<subBits + int(micros>>uint(shift))
	if index >= buckets {
		return buckets - 1
	}
	return index
}

// A bucket is represented by its midpoint.
func valueOf(bucket int) int64 {
	shift := bucket>>subBits - 1
	if shift <= 0 {
		return int64(bucket)
	}
	low := int64(bucket-shift<<subBits) << uint(shift)
	return low + int64(1)<<uint(shift)/2
}

func (h *histogram) record(micros int64) { atomic.AddInt64(&h.counts[bucketOf(micros)], 1) }

func (h *histogram) reset() {
	for i := range h.counts {
		atomic.StoreInt64(&h.counts[i], 0)
	}
}

// The result has a pair of microseconds and count for each bucket that is not empty.
func (h *histogram) pairs() [][2]int64 {
	pairs := [][2]int64{}
	for i := range h.counts {
		if count := atomic.LoadInt64(&h.counts[i]); count > 0 {
			pairs = append(pairs, [2]int64{valueOf(i), count})
		}
	}
	return pairs
}
