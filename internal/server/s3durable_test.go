package server_test

import (
	"testing"

	"graven/internal/server"
)

func TestS3PutIsCommittedBeforeItsAnswer(t *testing.T) {
	t.Parallel()
	f := startS3(t, server.Options{})
	k := f.key(`"roles":["append","read"]`)
	f.expect("ok", f.sign(k, "PUT", "/main/k", "acknowledged"))
	f.restart()
	if got := f.expect("ok", f.sign(k, "GET", "/main/k", "")).Body.String(); got != "acknowledged" {
		t.Errorf("after a restart the object is %q", got)
	}
}
