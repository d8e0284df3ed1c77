package engine

import "testing"

func TestCachesAreBoundedAndEndWithTheRun(t *testing.T) {
	for _, memory := range []int64{maxMemory, 48 << 20} {
		const size = 20 << 20
		c := &Conn{engine: &Engine{Memory: Room{most: memory}}}
		leave, taken := c.enter(t.Context()), &c.engine.Memory.taken
		first, second := lastTexts{0: "a"}, lastTexts{0: "b"}
		for range 2 {
			if !c.caches().Keep(&first, size) || taken.Load() != size {
				t.Errorf("%d bytes are counted, expected %d", taken.Load(), size)
			}
		}
		tooMuch := min(32<<20, memory/2) - size + 1
		if c.caches().Keep(&second, int(tooMuch)) || second != nil {
			t.Errorf("%d more bytes are kept", tooMuch)
		}
		if err := leave(); err != nil || first != nil || taken.Load() != 0 {
			t.Errorf("the run leaves %v and %d bytes: %v", first, taken.Load(), err)
		}
	}
}
