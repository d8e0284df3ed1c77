package cli

import (
	"bytes"
	"strings"
	"testing"
	"time"
)

func TestProgressOfSeveralVaults(t *testing.T) {
	var out bytes.Buffer
	sizes := map[string]int64{"a": 100, "b": 300}
	p := (&App{Err: &out}).NewVaultsProgress("checked", []string{"a", "b"}, func(name string) int64 { return sizes[name] })
	for _, step := range []struct {
		vault       string
		done, total int64
		want        string
	}{{"a", 50, 110, "checked 50 B of 410 B,"}, {"b", 300, 300, "checked 410 B of 410 B,"}} {
		out.Reset()
		p.Begin(step.vault)
		p.shown = time.Time{}
		if p.Progress(step.done, step.total); !strings.HasPrefix(out.String(), step.want) {
			t.Errorf("got %q, expected %q", &out, step.want)
		}
	}
}

func TestProgress(t *testing.T) {
	var out bytes.Buffer
	a := &App{Err: &out}
	p := a.NewProgress("imported")
	if got, want := p.text(12, 3<<20, 9<<20, 3*time.Second), "imported 12 files, 3.0 MiB of 9.0 MiB, 1.0 MiB/s, 6s left"; got != want {
		t.Errorf("progress %q, want %q", got, want)
	}
	if got, want := p.text(0, 0, 9<<20, time.Second), "imported 0 B of 9.0 MiB, 0 B/s"; got != want {
		t.Errorf("progress %q, want %q", got, want)
	}
	p.Show(1, 1, 2)
	if out.Len() > 0 {
		t.Errorf("progress at once: %q", &out)
	}
	p.shown = time.Now().Add(-time.Minute)
	p.Show(1, 1, 2)
	a.Talk("done")
	if got := out.String(); !strings.HasPrefix(got, "imported 1 file, 1 B of 2 B") || !strings.HasSuffix(got, "left\ndone\n") {
		t.Errorf("progress %q", got)
	}

	out.Reset()
	p.term, p.shown = true, time.Now().Add(-time.Second)
	p.Show(1, 1, 2)
	a.Talk("done")
	if got := out.String(); !strings.HasPrefix(got, "\r\x1b[Kimported") || !strings.HasSuffix(got, "left\r\x1b[Kdone\n") {
		t.Errorf("progress on a terminal %q", got)
	}
}

func TestProgressOfConcurrentVaults(t *testing.T) {
	var out bytes.Buffer
	app := &App{Err: &out}
	a := app.NewVaultsProgress("checked", []string{"a", "b", "c"}, func(string) int64 { return 100 })
	b := a.Fork()
	a.Begin("a")
	b.Begin("b")
	a.shown = time.Time{}
	resume := app.PauseProgress()
	a.Progress(10, 120)
	resume()
	b.Progress(5, 100)
	if want := "checked 15 B of 320 B,"; !strings.HasPrefix(out.String(), want) {
		t.Errorf("got %q, expected %q", &out, want)
	}
}

func TestNoEarlyEstimate(t *testing.T) {
	for _, c := range []struct {
		done  int64
		spent time.Duration
		want  string
	}{{1, time.Second, ""}, {10, time.Second, ", 1m39s left"}, {5, time.Minute, ", 3h19m0s left"}} {
		if got := TimeLeft(c.done, 1000, c.spent); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
