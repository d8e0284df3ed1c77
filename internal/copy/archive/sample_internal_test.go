package archive

import (
	"slices"
	"testing"
)

func TestASampleIsBounded(t *testing.T) {
	for i, c := range []struct{ sizes, want []int64 }{
		{[]int64{sampleBytes - 1, 2, 1, 1}, []int64{sampleBytes - 1, 1}},
		{[]int64{maxSampledSize + 1, maxSampledSize, 1}, []int64{maxSampledSize}},
		{slices.Repeat([]int64{1}, sampleObjects+1), slices.Repeat([]int64{1}, sampleObjects)},
	} {
		var parts []part
		for _, size := range c.sizes {
			parts = append(parts, part{Size: size})
		}
		if got := boundedShare(parts); !slices.EqualFunc(got, c.want, func(p part, size int64) bool { return p.Size == size }) {
			t.Errorf("case %d: the sample is %v", i, got)
		}
	}
}
