package faults

import (
	"bufio"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"graven/internal/testkit/tally"
)

// TestKills ends a process with signal 9 at any moment, while it opens its store or while
// several goroutines commit, again and again over one growing store. The receipts of all
// lives must hold after each.
func TestKills(t *testing.T) {
	if dir := os.Getenv(lifeEnv); dir != "" {
		t.Fatal(writeOn(dir))
	}
	const lives = 25 // of one store
	r := rand.New(rand.NewPCG(tally.Seed(9), 9))
	kills, kept := 0, 0
	for want := tally.Cases(4, 30, 600); kills < want; {
		dir := filepath.Join(t.TempDir(), "store")
		var receipts []receipt
		for range min(lives, want-kills) {
			receipts = append(receipts, killed(t, dir, r.IntN(40), time.Duration(r.IntN(int(20*time.Millisecond))))...)
			kills++
			if err := intact(dir, receipts); err != nil {
				t.Fatalf("after kill %d: %v", kills, err)
			}
		}
		kept += len(receipts)
	}
	if kept < 10*kills {
		t.Errorf("%d kills, but only %d receipts", kills, kept)
	}
	tally.Add(t, tally.Kills, kills)
}

// killed lets a process write and kills it some time after its line n. It returns what the
// process was told before.
func killed(t *testing.T, dir string, n int, after time.Duration) []receipt {
	t.Helper()
	cmd := life(t, dir)
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	text := ""
	for lines := bufio.NewScanner(out); lines.Scan(); n-- {
		text += lines.Text() + "\n"
		if n == 0 {
			time.AfterFunc(after, func() { _ = cmd.Process.Kill() })
		}
	}
	_ = cmd.Wait() // it was killed
	receipts, err := told(text)
	if err != nil {
		t.Fatal(err)
	}
	return receipts
}
