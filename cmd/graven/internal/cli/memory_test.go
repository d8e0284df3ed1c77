package cli

import "testing"

func TestDefaultMemoryFollowsTheMachine(t *testing.T) {
	for _, c := range []struct{ machine, group, want uint64 }{
		{0, 0, 128}, {256, 0, 128}, {1024, 0, 256}, {64 << 10, 600, 300}, {1024, 4096, 256}, {0, 800, 400}, {1 << 20, 0, mostDefaultMemory >> 20},
	} {
		if got := memoryFor(c.machine<<20, c.group<<20) >> 20; uint64(got) != c.want {
			t.Errorf("a machine of %d MiB and a cgroup of %d give %d, expected %d", c.machine, c.group, got, c.want)
		}
	}
}

func TestMemorySetting(t *testing.T) {
	for text, want := range map[string]int64{"2GB": 2e9, "128MiB": 128 << 20, "1000": 0, "much": 0, "-1GB": 0} {
		c := Config{Memory: text}
		if err := c.loadMemory(); (err == nil) != (want > 0) || err == nil && c.MemoryBudget() != want {
			t.Errorf("%s gives %d and %v", text, c.MemoryBudget(), err)
		}
	}
}
