//go:build unix && !aix && !solaris

package client_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// TestReadsDoNotWait: while one answer waits for the file, others hear what is the newest.
func TestReadsDoNotWait(t *testing.T) {
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	state := filepath.Join(t.TempDir(), "checkpoint")
	c := dial(t, url, vkey, state)
	mustCommit(t, c, put("a", "1"))
	f, err := os.OpenFile(state+".lock", os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	written := make(chan error, 1)
	go func() {
		_, err := c.Commit(t.Context(), put("a", "2"))
		written <- err
	}()
	time.Sleep(200 * time.Millisecond)
	read := make(chan bool)
	go func() {
		c.Checkpoint()
		close(read)
	}()
	select {
	case <-read:
	case <-time.After(time.Minute):
		t.Error("it waits for the file")
	}
	if len(written) > 0 {
		t.Error("the commit did not wait: nothing was tried")
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
	if err := <-written; err != nil {
		t.Error(err)
	}
}
