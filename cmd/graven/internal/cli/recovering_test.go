package cli

import (
	"strings"
	"testing"
	"time"
)

func TestRecoveryProgress(t *testing.T) {
	var out strings.Builder
	p := &recoveryProgress{bar: &ProgressBar{w: &out, term: true}, began: map[string]time.Time{}}
	start := time.Unix(0, 0)
	p.show("main", 0, 100, start)
	p.show("main", 1, 100, start.Add(time.Millisecond))
	p.show("main", 25, 100, start.Add(2*time.Second))
	p.show("main", 100, 100, start.Add(8*time.Second))
	if want := "\r\x1b[Krecovering vault \"main\": 25%, 6s left\r\x1b[K"; out.String() != want {
		t.Errorf("got %q, expected %q", out.String(), want)
	}
}
