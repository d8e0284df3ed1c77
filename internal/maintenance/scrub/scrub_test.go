package scrub_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/format/record"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// scrubbed reports whether a scrubber looks at a file, and whether it is truth.
func scrubbed(name string) (truth, looked bool) {
	for _, p := range []string{"wal/", "meta/host/", "README.txt", "rescue.sh"} {
		if strings.HasPrefix(name, p) {
			return false, false
		}
	}
	truth = strings.HasPrefix(name, "log/log-") || strings.HasPrefix(name, "blocks/") || strings.HasPrefix(name, "meta/keys/priv/")
	return truth, true
}

// TestScrubFindsEveryFlippedByte flips bytes of every file of an open vault: the next
// pass names the file, leaves truth as it is, and mends what is derived or condemns it.
func TestScrubFindsEveryFlippedByte(t *testing.T) {
	tally.FromCI(t)
	step := tally.RareCases(3001, 997, 331, 331)
	tiled, _ := vaulttest.Settled(t, 150)
	paged := fsx.NewMem()
	vaulttest.DerivedStory(t, paged)
	flips, met := 0, map[string]int{}
	for _, mem := range []*fsx.Mem{tiled, paged} {
		for _, file := range vaulttest.Walk(t, mem, "vaults/main") {
			name := strings.TrimPrefix(file, "vaults/main/")
			truth, looked := scrubbed(name)
			if !looked {
				continue
			}
			disk := mem.Clone()
			store, v := vaulttest.OpenScrubbed(t, disk, vaulttest.NewScriptClock(), vaulttest.ScriptOptions())
			if found := vaulttest.ScrubOnce(t, v); len(found) > 0 {
				t.Fatalf("%s: a whole vault has findings: %v", name, found)
			}
			content := vaulttest.ReadAll(disk, file)
			kind, _, _ := strings.Cut(name, "/")
			for off := (flips + tally.Offset(step)) % step; off < len(content); off += step {
				*vaulttest.ScrubberOf(v).State() = scrub.ScrubState{}
				v.Damage().Clear(func(damage.Entry) bool { return true })
				vaulttest.Overwrite(t, disk, file, int64(off), []byte{content[off] ^ 1<<(off%8)})
				flipped := vaulttest.ReadAll(disk, file)
				found := vaulttest.ScrubOnce(t, v)
				if kind == "state" && len(found) == 0 && len(v.Ledger().Pages.Check(context.Background())) == 0 {
					met["state, dead bytes"]++ // of no page of the newest set
				} else if i := slices.IndexFunc(found, func(f base.Finding) bool {
					// A block that was sealed a moment ago is one file with two names.
					return f.File == name || kind == "blocks" && strings.HasPrefix(f.File, "blocks/sealed/")
				}); i < 0 {
					t.Errorf("%s, byte %d: found %v", name, off, found)
				} else if now := vaulttest.ReadAll(disk, file); truth && (found[i].Mended || !bytes.Equal(now, flipped)) {
					t.Errorf("%s, byte %d: truth was touched: %v", name, off, found[i])
				} else if found[i].Mended && !bytes.Equal(now, content) {
					t.Errorf("%s, byte %d: it is mended and not what it was: %v", name, off, found[i])
				} else if !truth && !found[i].Mended && kind != "index" && kind != "state" && !strings.HasPrefix(name, "meta/keys/pub") {
					t.Errorf("%s, byte %d: derived, and not mended: %v", name, off, found[i])
				}
				vaulttest.Overwrite(t, disk, file, 0, content)
				flips++
				met[kind]++
			}
			v.Ledger().Condemned.Files, v.Ledger().Condemned.Pages = nil, false
			if err := store.Close(); err != nil {
				t.Fatal(name, err)
			}
		}
	}
	t.Logf("%d flips: %v", flips, met)
	for _, kind := range []string{"log", "blocks", "tile", "index", "state", "meta", "checkpoint"} {
		if met[kind] == 0 {
			t.Errorf("no flip in %s", kind)
		}
	}
}

// TestScrubMissingFiles takes files away from under an open vault.
func TestScrubMissingFiles(t *testing.T) {
	tally.FromCI(t)
	mem, _ := vaulttest.Settled(t, 150)
	for _, file := range vaulttest.Walk(t, mem, "vaults/main") {
		name := strings.TrimPrefix(file, "vaults/main/")
		if _, looked := scrubbed(name); !looked || strings.HasPrefix(name, "log/log-") || strings.HasPrefix(name, "meta/keys/priv") {
			continue // log files are open; a copy for readers has no signing key
		}
		disk := mem.Clone()
		store, v := vaulttest.OpenScrubbed(t, disk, vaulttest.NewScriptClock(), vaulttest.ScriptOptions())
		if err := disk.Remove(file); err != nil {
			t.Fatal(err)
		}
		found := vaulttest.ScrubOnce(t, v)
		if !slices.ContainsFunc(found, func(f base.Finding) bool { return f.File == name || name == "checkpoint" && f.Mended }) &&
			!strings.HasPrefix(name, "state/") && name != "log/current" { // no backup has that, so it is created without a finding
			t.Errorf("without %s: %v", name, found)
		}
		_ = store.Close()
	}
}

// counting is a disk that counts what is read.
type counting struct {
	fsx.Disk
	read func(n int)
}

func (c *counting) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := c.Disk.Open(name, mode)
	if err != nil {
		return nil, err
	}
	return countingFile{f, c}, nil
}

type countingFile struct {
	fsx.File
	c *counting
}

func (f countingFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	if f.c.read != nil {
		f.c.read(n)
	}
	return n, err
}

// TestScrubPace counts the bytes that are read in each second of the script, and how
// long a pass takes.
func TestScrubPace(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, func(g *record.Genesis) { g.BlockBytes = 256 << 10 })
	for i := range 40 {
		s.Group(vaulttest.Put(fmt.Sprint("k", i), strings.Repeat(fmt.Sprint(i), 20_000)))
	}
	s.Close()
	for name, o := range map[string]struct {
		period time.Duration
		rate   int64
	}{
		"a tight limit":  {time.Second, 100 << 10},
		"an hour's time": {time.Hour, 1 << 30},
	} {
		clock, disk := vaulttest.NewScriptClock(), &counting{Disk: mem.Clone()}
		opts := vaulttest.ScriptOptions()
		opts.ScrubPeriod, opts.ScrubRate = o.period, o.rate
		_, v := vaulttest.OpenScrubbed(t, disk, clock, opts)
		var at time.Time
		sum, most, inSecond := 0, 0, 0
		disk.read = func(n int) {
			if now := clock.Now().Truncate(time.Second); now != at {
				at, inSecond = now, 0
			}
			inSecond += n
			sum += n
			most = max(most, inSecond)
		}
		began := clock.Now()
		vaulttest.ScrubOnce(t, v)
		took := clock.Now().Sub(began)
		t.Logf("%s: %d bytes in %v, at most %d in a second", name, sum, took, most)
		if sum < 1<<20 {
			t.Errorf("%s: only %d bytes were read", name, sum)
		}
		if limit := int(o.rate) + 2*scrub.ScrubQuantum + 64<<10; o.rate < 1<<30 && most > limit {
			t.Errorf("%s: %d bytes in a second, the limit is %d", name, most, o.rate)
		}
		if o.period == time.Hour && (took < 30*time.Minute || took > 65*time.Minute) {
			t.Errorf("%s: a pass took %v", name, took)
		}
	}
}

// TestScrubGoesOn ends scrubbing after each wait in turn, opens the vault again, and
// shows that a pass is never begun twice, and finds what there is.
func TestScrubGoesOn(t *testing.T) {
	mem, _ := vaulttest.Settled(t, 150)
	opts := vaulttest.ScriptOptions()
	opts.ScrubRate = 1
	clock := vaulttest.NewScriptClock()
	var bad string
	for _, f := range vaulttest.Walk(t, mem, "vaults/main/blocks") {
		if strings.Contains(f, "/sealed/") {
			bad = f
		}
	}
	content := vaulttest.ReadAll(mem, bad)
	vaulttest.Overwrite(t, mem, bad, int64(len(content)/3), []byte{content[len(content)/3] ^ 1})
	var started time.Time
	seen := map[string]bool{}
	for range 1000 {
		store, v := vaulttest.OpenScrubbed(t, mem, clock, opts)
		v.Status()
		seen[vaulttest.ScrubberOf(v).State().Station] = true
		*vaulttest.ScrubberOf(v).Debt() = scrub.ScrubQuantum - 25_000 // so that it soon waits
		ctx, cancel := context.WithCancel(context.Background())
		clock.Waited = func(time.Duration) { cancel() }
		err := vaulttest.ScrubberOf(v).Pass(ctx)
		clock.Waited = nil
		cancel()
		vaulttest.ScrubberOf(v).Save()
		st := v.Status().Scrub
		if started.IsZero() {
			started = st.Started
		}
		if !st.Started.Equal(started) {
			t.Fatalf("a pass began at %v, and again at %v", started, st.Started)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		if err == nil {
			if st.Done != 1 || st.Finished.IsZero() || len(seen) < 4 {
				t.Errorf("after a pass: %+v, seen %v", st, seen)
			}
			name := strings.TrimPrefix(bad, "vaults/main/")
			if !slices.ContainsFunc(st.Findings, func(f base.Finding) bool { return f.File == name && !f.Mended && f.Offset >= 0 }) {
				t.Errorf("%s is not among %v", name, st.Findings)
			}
			reader, r := vaulttest.OpenMain(t, mem, base.Options{ReadOnly: true})
			if got := r.Status().Scrub; !slices.Equal(got.Findings, st.Findings) || !got.Started.Equal(started) {
				t.Errorf("a reader sees %+v", got)
			}
			_ = reader.Close()
			return
		}
		if !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
	t.Errorf("it never ended: %v; %s", seen, vaulttest.ReadAll(mem, "vaults/main/"+scrub.ScrubFile))
}

// TestScrubEnds starts the goroutine and closes the vault while it waits.
func TestScrubEnds(t *testing.T) {
	mem, _ := vaulttest.Settled(t, 20)
	before := runtime.NumGoroutine()
	o := vaulttest.ScriptOptions()
	o.Scripted, o.ScrubRate = false, 1
	host := vaulttest.ScriptHost(mem, 9)
	clock := vaulttest.NewScriptClock()
	waits := make(chan struct{}, 1000)
	host.Now = clock.Now
	host.After = func(d time.Duration) <-chan time.Time {
		select {
		case waits <- struct{}{}:
		default:
		}
		if d == scrub.ScrubPatience && len(waits) < 2 {
			return clock.After(d)
		}
		return nil // for ever
	}
	store, err := vaulttest.Open(context.Background(), host, o)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.Vault(context.Background(), "main"); err != nil {
		t.Fatal(err)
	}
	<-waits
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	for range 5000 { // other tests' goroutines may be ending
		if runtime.NumGoroutine() <= before {
			return
		}
		time.Sleep(time.Millisecond)
	}
	t.Errorf("%d goroutines, before %d", runtime.NumGoroutine(), before)
}

// TestScrubState parses what it writes, and nothing else.
func TestScrubState(t *testing.T) {
	s := scrub.ScrubState{
		Started: time.Unix(1, 2).UTC(), Read: 77, Total: 99, Station: "log", After: "512", More: 3,
		Findings: []scrub.ScrubFinding{{Finding: base.Finding{File: "log/x y", Offset: -1, What: "a \"quoted\"\tthing", Mended: true}}},
	}
	text := string(s.Append(nil))
	got, err := scrub.ParseScrub(text)
	if err != nil || string(got.Append(nil)) != text {
		t.Fatalf("%v\n%s\n%s", err, text, got.Append(nil))
	}
	for _, bad := range []string{"", "graven scrub 2\n", text[:len(text)-1], strings.Replace(text, "read 77", "read x", 1), strings.Replace(text, "false", "perhaps", 1) + "junk\n"} {
		if _, err := scrub.ParseScrub(bad); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}

var _ io.ReaderAt = countingFile{}
