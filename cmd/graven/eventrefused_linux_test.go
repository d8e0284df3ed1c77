package main

import (
	"bytes"
	"os"
	"syscall"
	"testing"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

func TestAKilledFollowerRecordsSeveralPersonsOnce(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	f := newPersonalLog(t)
	f.log(personRows("before", 3))
	f.write("app.log", severalPersons+personRows("after", 3))
	var pending []byte
	proctest.SignalWhen(t, f.follower(), syscall.SIGKILL, func() bool {
		if text, _ := os.ReadFile(f.path("cursor")); bytes.Contains(text, []byte(`"id":`)) { // it may not exist yet
			pending = text
		}
		return pending != nil
	})
	if pending == nil {
		t.Skip("the follower has ended before it could be killed")
	}
	for range 2 { // the second run finds what a kill after the commit leaves
		f.must(os.WriteFile(f.path("cursor"), pending, 0o600))
		f.wantRefusal(f.follower(), "continues after that line")
	}
	f.all += personRows("after", 3)
	f.start()
	f.wantCount(f.gaps(), "several persons", 1)
}
