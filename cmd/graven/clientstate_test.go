package main

import (
	"fmt"
	"os"
	"testing"
)

// isolatedState runs the tests with an empty XDG_STATE_HOME. The client saves a log's key under the server's URL, so a
// key left in the user's home by an earlier run would fail any test whose server gets the same port.
type isolatedState struct{ m *testing.M }

func (s isolatedState) Run() int {
	dir, err := os.MkdirTemp("", "graven-state-")
	if err == nil {
		defer func() { _ = os.RemoveAll(dir) }()
		err = os.Setenv("XDG_STATE_HOME", dir)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "cannot create a state directory for the tests:", err)
		return 1
	}
	return s.m.Run()
}
