package budget

import "testing"

func TestVaultsShareTheRoom(t *testing.T) {
	b, shrunk := New(1200<<20), 0
	first := b.Join(func() { shrunk++ })
	if rest, loading, cache := first.AtRest()>>20, first.Loading()>>20, b.Pages().Limit()>>20; rest != 150 || loading != 200 || cache != 500 {
		t.Errorf("alone: %d MiB at rest, %d while loading, %d for the cache", rest, loading, cache)
	}
	first.Hold(120 << 20)
	second := b.Join(func() { t.Error("a vault that holds nothing was asked to shrink") })
	if rest, loading, cache := second.AtRest()>>20, second.Loading()>>20, b.Pages().Limit()>>20; rest != 75 || loading != 120 || cache != 320 || shrunk != 1 {
		t.Errorf("beside another: %d MiB at rest, %d while loading, %d for the cache; the other was asked to shrink %d times", rest, loading, cache, shrunk)
	}
	first.Hold(900 << 20)
	if loading, cache := second.Loading()>>20, b.Pages().Limit()>>20; loading != 75 || cache != 100 {
		t.Errorf("beside one that holds too much: %d MiB while loading, %d for the cache", loading, cache)
	}
	first.Leave()
	if loading, cache := second.Loading()>>20, b.Pages().Limit()>>20; loading != 200 || cache != 500 {
		t.Errorf("alone again: %d MiB while loading, %d for the cache", loading, cache)
	}
}

func TestRunsShareTheRoom(t *testing.T) {
	b, shrunk := New(1200<<20), 0
	large, small := b.Join(func() { shrunk++ }), b.Join(func() { t.Error("a vault with less than its part was asked to shrink") })
	large.HoldRun(100 << 20)
	if cache := b.Pages().Limit() >> 20; large.RunDue(0) || cache != 432 {
		t.Errorf("within the room: due %t, %d MiB for the cache", large.RunDue(0), cache)
	}
	small.HoldRun(40 << 20)
	if cache := b.Pages().Limit() >> 20; !large.RunDue(0) || large.RunDue(50<<20) || small.RunDue(0) || large.RunsPress() || shrunk != 1 || cache != 400 {
		t.Errorf("above it: due %t and %t, asked %d times, %d MiB for the cache", large.RunDue(0), small.RunDue(0), shrunk, cache)
	}
	if large.HoldRun(200 << 20); !large.RunsPress() {
		t.Error("writers do not wait far above it")
	}
	if large.Leave(); small.RunsPress() {
		t.Error("a vault that has left still counts")
	}
}
