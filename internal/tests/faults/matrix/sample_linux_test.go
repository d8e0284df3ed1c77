package matrix

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/testkit/proctest"
)

// A sample is one value that one way writes. It has its own binding, hold and data subject, so that no other sample's
// protection can hide a fault.
type sample struct {
	trial
	way    boundWay
	id     string // also its data subject, and the name of its table
	value  string
	large  bool // it gets a block of its own
	direct bool // the command writes to the store, and not to a server

	written bool
	parts   []part
}

// A part is a stored value that has a sample's secret, or a companion of one.
type part struct {
	op            record.Op
	seq           uint64
	number        int
	plain, stored []byte
}

func (p part) String() string {
	return fmt.Sprintf("op %d of record %d (key %q, type %q)", p.number, p.seq, p.op.Key, p.op.Type)
}

func (r *trial) newSample(w boundWay, large, direct bool) *sample {
	s := &sample{trial: *r, way: w, id: w.name + "_small", large: large, direct: direct}
	if large {
		s.id = w.name + "_large"
	}
	if direct {
		s.id = "local_" + s.id
	}
	size := uint64(300)
	if large {
		size = record.DefaultGenesis().ValueLimit + 128<<10 // also without what waits in a pipe
	}
	s.value = strings.Repeat(s.secret(), int(size)/len(s.secret()))
	return s
}

// secrets begins the secret of each sample in the vault.
func (r *trial) secrets() string { return "secret-" + r.vault + "-" }

// secret has a length of 3n+1, so that three in a row have each alignment in base64.
func (s *sample) secret() string {
	text := s.secrets() + s.id + "..."
	return text + strings.Repeat(".", (4-len(text)%3)%3)
}

// remark is the text of reasons and metadata.
func (s *sample) remark() string { return strings.Repeat(s.secret(), 3) }

// key ends with the name that capture chooses. That of a batch of events is known only once it is stored.
func (s *sample) key() string {
	if s.way.stream {
		return string(s.parts[0].op.Key)
	}
	return s.id + "/people/" + s.id + "/stdout"
}

func (s *sample) binding() retention.Binding {
	b := retention.Binding{Class: boundClass, Scope: retention.Scope{Kind: retention.OfPrefix, Value: s.id + "/people/"}, SubjectSegment: 3}
	if s.way.kind == retain.Row {
		b = retention.Binding{Class: boundClass, Scope: retention.Scope{Kind: retention.OfTable, Value: s.id}, SubjectColumn: "person"}
	}
	if s.way.stream { // the stream's settings name the field with the subject
		b.Scope.Value, b.SubjectSegment, b.RequireSubject = "events/"+s.id+"/", 0, s.encrypted
	}
	if !s.encrypted {
		b.SubjectSegment, b.SubjectColumn = 0, ""
	}
	return b
}

// graven runs a command on the sample's vault.
func (s *sample) graven(stdin string, args ...string) error {
	if s.direct {
		return s.feed(stdin, append([]string{"--store", s.entry.store, "--vault", s.vault}, args...))
	}
	return s.feed(stdin, s.through(s.entry, "token", args))
}

func (s *sample) feed(stdin string, args []string) error {
	cmd := s.command(args...)
	if stdin != "" {
		cmd.Stdin = s.watched(stdin)
	}
	p, err := proctest.Launch(cmd)
	if must(s.t, err); p.Wait() != nil {
		return fmt.Errorf("exit %d: %.1000s%.1000s", p.ProcessState.ExitCode(), p.Logged(), p.Printed())
	}
	return nil
}

// watched returns a stream that searches the disks before it ends.
func (s *sample) watched(text string) io.Reader {
	if !s.large {
		return strings.NewReader(text) // it would end before the other side has read anything
	}
	return io.MultiReader(strings.NewReader(text), atEnd(s.unfinished))
}

type atEnd func()

func (f atEnd) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

// unfinished searches the disks while the sample is on its way.
func (s *sample) unfinished() {
	if s.encrypted {
		for name := range s.filesWith(s.secret()) {
			s.t.Errorf("%s has the clear text before the write is finished", name)
		}
	}
}

// filesWith searches the stores, temporary files and client states of a site, and what its servers have logged.
func (c *cell) filesWith(secret string) map[string][]byte {
	found := map[string][]byte{}
	var text bytes.Buffer
	search := func(name string) {
		f, err := os.Open(name)
		if err != nil {
			return // a running server has removed it
		}
		defer f.Close()
		text.Reset()
		if _, err := text.ReadFrom(f); err != nil {
			c.t.Error(err)
		}
		if reveals(text.Bytes(), secret) {
			found[name] = bytes.Clone(text.Bytes())
		}
	}
	_ = filepath.WalkDir(c.dir, func(name string, e fs.DirEntry, err error) error { // it returns no error
		if err == nil && e.Type().IsRegular() {
			search(name)
		}
		return nil
	})
	for _, name := range unlinkedFiles(fmt.Sprint(os.Getpid()), c.dir) {
		search(name)
	}
	for i, p := range c.started {
		if logged := []byte(p.Logged()); reveals(logged, secret) {
			found[fmt.Sprint("the log of server ", i)] = logged
		}
	}
	return found
}

// unlinkedFiles returns the files of a folder that have no name any more, but are open in a descendant of a process.
func unlinkedFiles(pid, dir string) (names []string) {
	lists, _ := filepath.Glob("/proc/" + pid + "/task/*/children")
	for _, list := range lists {
		children, _ := os.ReadFile(list) // the thread may have ended
		for child := range strings.FieldsSeq(string(children)) {
			open, _ := filepath.Glob("/proc/" + child + "/fd/*")
			names = slices.Concat(names, unlinkedFiles(child, dir), slices.DeleteFunc(open, func(name string) bool {
				target, _ := os.Readlink(name)
				return !strings.HasPrefix(target, dir+"/") || !strings.HasSuffix(target, " (deleted)")
			}))
		}
	}
	return names
}

// reveals reports whether a text has a secret as it is, in base64 or in hexadecimal.
func reveals(text []byte, secret string) bool {
	b := []byte(secret)
	return bytes.Contains(text, b) || bytes.Contains(text, base64.StdEncoding.AppendEncode(nil, b[:len(b)/3*3])) || bytes.Contains(text, hex.AppendEncode(nil, b))
}

func contents(v *ledger.Value, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return v.Bytes()
}

// intactIn checks that a copy of the vault has all parts.
func (s *sample) intactIn(w *ledger.View) {
	s.t.Helper()
	for _, p := range s.parts {
		if got, err := contents(w.ValueOf(&p.op)); err != nil || !bytes.Equal(got, p.plain) {
			s.t.Errorf("%v reads as %.60q, %v", p, got, err)
		}
	}
}

func (s *sample) erasedIn(w *ledger.View) {
	s.t.Helper()
	for _, p := range s.parts {
		if _, err := contents(w.ValueOf(&p.op)); !errors.Is(err, retention.ErrErased) {
			s.t.Errorf("%v is not erased: %v", p, err)
		}
	}
}

// served checks whether each node gives the value to a reader.
func (s *sample) served(expected bool) {
	s.t.Helper()
	method, route, body, status := http.MethodGet, "/values/"+s.vault+"/"+s.key(), "", http.StatusOK
	if !expected {
		status = http.StatusGone
	}
	switch s.way.kind {
	case retain.Appended:
		route = fmt.Sprintf("/records/%s/%d/%d", s.vault, s.parts[0].seq, s.parts[0].number)
	case retain.Row:
		method, route, body, status = http.MethodPost, "/sql/"+s.vault, `{"sql":"SELECT note FROM `+s.id+`_history"}`, http.StatusOK
	}
	for _, n := range s.nodes {
		if a, text := n.request(s.t, method, route, body); a.StatusCode != status || strings.Contains(text, s.value) != expected {
			s.t.Errorf("node %s answers %s: %.200s", n.name, a.Status, text)
		}
	}
}
