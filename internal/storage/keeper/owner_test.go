//go:build linux

package keeper_test

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// The owner of a folder may do in there what he likes, beside his worker. The keeper must live with
// it: it is that of other tenants too.

// place makes what a keeper wants to see of a store.
func place(t *testing.T) (dir, logs string) {
	t.Helper()
	dir = folder(t)
	logs = filepath.Join(dir, "vaults/main/log")
	if err := errors.Join(os.MkdirAll(logs, 0o700), os.WriteFile(filepath.Join(dir, "lock"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	return dir, logs
}

// TestLogComesAndGoes takes a log file away while the keeper looks whether it is the last one.
func TestLogComesAndGoes(t *testing.T) {
	dir, logs := place(t)
	names := keep(t, dir)
	if _, err := names.Serving(); err != nil {
		t.Fatal(err)
	}
	const log = "log-0000000000000000.jsonl"
	here, away := filepath.Join(logs, log), filepath.Join(dir, "away")
	if err := os.WriteFile(here, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	stop, ended := make(chan bool), make(chan error)
	go func() {
		for {
			select {
			case <-stop:
				ended <- nil
				return
			default:
			}
			if err := errors.Join(os.Rename(here, away), os.Rename(away, here)); err != nil {
				ended <- err
				return
			}
		}
	}()
	for range 300 {
		_ = opened(names.OpenFile("vaults/main/log/"+log, os.O_RDWR, 0)) // it is there or not
	}
	close(stop)
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if err := opened(names.OpenFile("lock", os.O_RDWR, 0)); err != nil {
		t.Errorf("the keeper does not answer: %v", err)
	}
}

// TestPipe puts a pipe where the keeper wants to seal a file: who opens one waits for who writes.
func TestPipe(t *testing.T) {
	dir, logs := place(t)
	if err := os.Mkdir(filepath.Join(dir, "vaults/other"), 0o700); err != nil {
		t.Fatal(err)
	}
	pipes := []string{filepath.Join(logs, "log-0"), filepath.Join(logs, "log-1"), filepath.Join(dir, "vaults/other/log")}
	for _, name := range pipes {
		if err := syscall.Mkfifo(name, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	names := keep(t, dir)
	served := make(chan error, 1)
	go func() {
		_, err := names.Serving()
		served <- err
	}()
	select {
	case err := <-served:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(time.Minute):
		t.Error("the keeper waits for somebody to write into a pipe")
		for _, name := range pipes {
			f, err := os.OpenFile(name, os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
		}
		<-served
	}
}
