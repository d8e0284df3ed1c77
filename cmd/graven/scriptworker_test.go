package main

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
)

// Scripts use relative paths, and a process has only one working directory. So each script has one worker: a copy
// of this test binary that calls run for each of the script's commands. A command gets a process of its own if it
// runs in the background or under another program, such as "exec env graven".

type workerRequest struct {
	Dir, Stdin string
	Args, Env  []string
}

type workerReply struct {
	Code           int
	Stdout, Stderr string
}

// workerMain answers requests until its standard input ends.
func workerMain() {
	requests, replies := gob.NewDecoder(os.Stdin), gob.NewEncoder(os.Stdout)
	for {
		var r workerRequest
		if requests.Decode(&r) != nil {
			return
		}
		os.Clearenv()
		for _, entry := range append(r.Env, "PWD="+r.Dir) {
			name, value, _ := strings.Cut(entry, "=")
			cli.Must(os.Setenv(name, value))
		}
		cli.Must(os.Chdir(r.Dir))
		var stdout, stderr watchedOutput
		ctx, cancel := context.WithTimeout(context.Background(), proctest.Limit)
		code := run(ctx, r.Args, strings.NewReader(r.Stdin), &stdout, &stderr)
		cli.Must(ctx.Err()) // a hang must not pass for an expected failure
		cancel()
		cli.Must(replies.Encode(workerReply{code, stdout.String(), stderr.String()}))
	}
}

type scriptWorker struct {
	requests *gob.Encoder
	replies  *gob.Decoder
}

// startWorker gives a script its worker.
func startWorker(e *testscript.Env) error {
	cmd := exec.Command("script-worker")
	in, inErr := cmd.StdinPipe()
	out, outErr := cmd.StdoutPipe()
	if err := errors.Join(inErr, outErr); err != nil {
		return err
	}
	p, err := proctest.Launch(cmd)
	if err != nil {
		return err
	}
	e.Defer(func() {
		// The exit code reports data races.
		if _ = in.Close(); p.Wait() != nil {
			e.T().Fatal("the worker failed:\n", p.Logged())
		}
	})
	e.Values[scriptWorker{}] = scriptWorker{gob.NewEncoder(in), gob.NewDecoder(out)}
	return nil
}

// runIn runs graven in a script's worker.
func runIn(ts *testscript.TestScript, args ...string) ran {
	// Package testscript gives the input and the list of variables only to processes.
	state := reflect.ValueOf(ts).Elem()
	r := workerRequest{Dir: ts.MkAbs("."), Stdin: state.FieldByName("stdin").String(), Args: args}
	for _, entry := range state.FieldByName("env").Seq2() {
		r.Env = append(r.Env, entry.String())
	}
	if r.Stdin != "" {
		ts.Check(ts.Exec("true")) // uses the input up
	}
	w := ts.Value(scriptWorker{}).(scriptWorker)
	var reply workerReply
	ts.Check(w.requests.Encode(r))
	ts.Check(w.replies.Decode(&reply))
	return ran{reply.Code, reply.Stdout, reply.Stderr}
}

// shown makes r the output that the script's next lines examine.
func (r ran) shown(ts *testscript.TestScript) ran {
	fmt.Fprint(ts.Stdout(), r.out)
	fmt.Fprint(ts.Stderr(), r.talked)
	return r
}

// scriptCall: [!] call graven ARG…; like exec, but in the worker.
func scriptCall(ts *testscript.TestScript, neg bool, args []string) {
	if r := runIn(ts, args[1:]...).shown(ts); (r.code != cli.ExitOK) != neg {
		ts.Fatalf("unexpected exit code %d", r.code)
	}
}

// scriptsForWorkers copies scripts to a new folder, with "call" for each "exec graven" in the foreground, because
// exec cannot be redefined. Names and line numbers stay the same.
func scriptsForWorkers(t *testing.T, scripts []string) string {
	foreground := regexp.MustCompile(`(?m)^((?:\[.*?\] )*(?:! )?)exec( graven .*[^&\n])$`)
	dir := t.TempDir()
	for _, name := range scripts {
		text := string(readFile(t, name))
		commands, _, _ := strings.Cut(text, "\n-- ")
		text = foreground.ReplaceAllString(commands, "${1}call$2") + text[len(commands):]
		cli.Must(os.WriteFile(filepath.Join(dir, filepath.Base(name)), []byte(text), 0o600))
	}
	return dir
}
