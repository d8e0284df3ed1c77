package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/wire/ledgerpb"
)

// TestSharedState: the client that knows less does not put back the checkpoint that another one
// has kept in the same file.
func TestSharedState(t *testing.T) {
	s := &scene{t: t}
	s.url, s.vkey = serve(t, filepath.Join(t.TempDir(), "store"))
	s.real = api(s.url)
	state := filepath.Join(t.TempDir(), "checkpoint")
	mustCommit(t, dial(t, s.url, s.vkey, state), put("a", "0"))
	behind := dial(t, s.open(), s.vkey, state)
	known, _ := behind.Checkpoint()
	mustCommit(t, dial(t, s.url, s.vkey, ""), put("a", "1"))
	old := must(s, s.real.Get, &ledgerpb.GetRequest{Vault: "main", Key: "a", Prove: true, KnownSize: known.Size})
	ahead := dial(t, s.url, s.vkey, state)
	s.now.Store(&lie{after: on(func(_ *ledgerpb.GetRequest, a *ledgerpb.GetResponse) {
		if _, err := ahead.Commit(t.Context(), put("a", "2")); err != nil {
			t.Error(err)
		}
		a.Proof, a.Value, a.Consistency = old.Proof, old.Value, old.Consistency
	})})
	if _, err := behind.Get(t.Context(), []byte("a"), record.Moment{}); err != nil {
		t.Errorf("an answer that was on its way when others learnt more: %v", err)
	}
	newest, _ := ahead.Checkpoint()
	if now, _ := dial(t, s.url, s.vkey, state).Checkpoint(); now.Size < newest.Size {
		t.Errorf("the file went back from size %d to %d", newest.Size, now.Size)
	}
}

// late gives a client one answer to many questions, when it has learnt of a newer checkpoint
// meanwhile. It returns what they end with, and how often the client asked for a comparison.
func (s *scene) late(c *client.Client, answer *ledgerpb.GetResponse) (ends [16]error, comparisons int32) {
	var asked, given sync.WaitGroup
	var n atomic.Int32
	release := make(chan struct{})
	asked.Add(len(ends))
	s.now.Store(&lie{
		before: func(q any) {
			if _, ok := q.(*ledgerpb.ProveConsistencyRequest); ok {
				n.Add(1)
			}
		},
		after: on(func(_ *ledgerpb.GetRequest, a *ledgerpb.GetResponse) {
			a.Proof, a.Value, a.Consistency = answer.Proof, answer.Value, answer.Consistency
			asked.Done()
			<-release
		}),
	})
	for i := range ends {
		given.Go(func() { _, ends[i] = c.Get(s.t.Context(), []byte("a"), record.Moment{}) })
	}
	asked.Wait()
	if err := c.Update(s.t.Context()); err != nil {
		s.t.Error(err)
	}
	n.Store(0)
	close(release)
	given.Wait()
	return ends, n.Load()
}

// TestLateAnswers: many answers under a checkpoint that is not the newest any more cost one
// question how the two go together. That it has grown from what was known before is not enough:
// another history has too.
func TestLateAnswers(t *testing.T) {
	one, two := filepath.Join(t.TempDir(), "one"), filepath.Join(t.TempDir(), "two")
	makeTwins(t, one, two)
	s := &scene{t: t}
	s.url, s.vkey = serve(t, one)
	twin, _ := serve(t, two)
	s.real = api(s.url)
	front := s.open()
	first, second, other := dial(t, front, s.vkey, ""), dial(t, front, s.vkey, ""), dial(t, s.url, s.vkey, "")
	if err := errors.Join(first.Update(t.Context()), second.Update(t.Context())); err != nil {
		t.Fatal(err)
	}
	known, _ := first.Checkpoint() // both histories begin with it
	q := &ledgerpb.GetRequest{Vault: "main", Key: "a", Prove: true, KnownSize: known.Size}
	mustCommit(t, other, put("a", "1"))
	mustCommit(t, dial(t, twin, s.vkey, ""), put("a", "1"))
	ours, theirs := must(s, s.real.Get, q), must(s, api(twin).Get, q)
	mustCommit(t, other, put("a", "2"))
	ends, comparisons := s.late(first, ours)
	if err := errors.Join(ends[:]...); err != nil || comparisons != 1 {
		t.Errorf("%d comparisons for %d answers: %v", comparisons, len(ends), err)
	}
	ends, _ = s.late(second, theirs)
	for _, err := range ends {
		if fork := (*client.ForkError)(nil); !errors.As(err, &fork) {
			t.Errorf("an answer of another history: %v", err)
		}
	}
}

// TestState: what somebody does to the file where the newest checkpoint is kept.
func TestState(t *testing.T) {
	one, two := filepath.Join(t.TempDir(), "one"), filepath.Join(t.TempDir(), "two")
	makeTwins(t, one, two)
	url, vkey := serve(t, one)
	twin, _ := serve(t, two)
	other, otherKey := serve(t, filepath.Join(t.TempDir(), "other"))
	// note writes something there, and returns the newest checkpoint.
	note := func(url, vkey string) string {
		c := dial(t, url, vkey, "")
		mustCommit(t, c, put("a", "1"))
		_, note := c.Checkpoint()
		return string(note)
	}
	old, foreign := note(url, vkey), note(other, otherKey)
	for what, lost := range map[string]struct {
		file  func() string // empty: it is deleted
		alive error         // of a client that goes on
		next  error         // of the next one
	}{
		"deleted":             {func() string { return "" }, nil, nil},
		"an older checkpoint": {func() string { return old }, nil, nil},
		"another log's":       {func() string { return foreign }, proof.ErrOrigin, proof.ErrOrigin},
		"rubbish":             {func() string { return "rubbish" }, proof.ErrFormat, proof.ErrFormat},
		"another history's, of one size with ours": {func() string { return note(twin, vkey) }, client.ErrLie, client.ErrLie},
	} {
		t.Run(what, func(t *testing.T) {
			state := filepath.Join(t.TempDir(), "checkpoint")
			c := dial(t, url, vkey, state)
			mustCommit(t, c, put("a", "1"))
			text := lost.file()
			for known, _ := c.Checkpoint(); strings.HasPrefix(what, "another history") && size(t, vkey, text) < known.Size; {
				text = lost.file()
			}
			err := os.Remove(state)
			if text != "" {
				err = os.WriteFile(state, []byte(text), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			if _, err := c.Commit(t.Context(), put("a", "2")); !errors.Is(err, lost.alive) {
				t.Errorf("who goes on: %v, wanted %v", err, lost.alive)
			}
			now, _ := c.Checkpoint()
			next, err := client.New(client.Options{URL: url, Vault: "main", VKey: vkey, Token: token, State: state, Patience: time.Second})
			if err == nil {
				_, err = next.Get(t.Context(), []byte("a"), record.Moment{})
			}
			if !errors.Is(err, lost.next) {
				t.Errorf("the next one: %v, wanted %v", err, lost.next)
			}
			if lost.alive == nil {
				if kept, _ := dial(t, url, vkey, state).Checkpoint(); kept != now {
					t.Errorf("kept is %v, known was %v", kept, now)
				}
			}
		})
	}
}

// size is that of a signed checkpoint.
func size(t *testing.T, vkey, note string) uint64 {
	t.Helper()
	v, err := proof.NewVerifier(vkey)
	if err != nil {
		t.Fatal(err)
	}
	c, err := v.OpenCheckpoint([]byte(note))
	if err != nil {
		t.Fatal(err)
	}
	return c.Size
}

// moveDuringCommit renames a folder while the next receipt is on its way.
func (s *scene) moveDuringCommit(from, to string) {
	s.now.Store(&lie{after: on(func(*ledgerpb.CommitRequest, *ledgerpb.CommitResponse) {
		s.now.Store(nil)
		if err := os.Rename(from, to); err != nil {
			s.t.Error(err)
		}
	})})
}

// TestUnkept: a checkpoint that cannot be kept proves nothing, and what was kept stays.
func TestUnkept(t *testing.T) {
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	folder := filepath.Join(t.TempDir(), "state")
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	state := filepath.Join(folder, "checkpoint")
	s := &scene{t: t, url: url, real: api(url)}
	c := dial(t, s.open(), vkey, state)
	mustCommit(t, c, put("a", "1"))
	before, _ := c.Checkpoint()
	away := folder + ".away" // a folder that is not there refuses root too
	s.moveDuringCommit(folder, away)
	if r, err := c.Commit(t.Context(), put("a", "2")); err == nil || errors.Is(err, client.ErrLie) || r != nil {
		t.Errorf("%+v, %v", r, err)
	}
	if now, _ := c.Checkpoint(); now != before {
		t.Errorf("it knows %v, and has kept %v", now, before)
	}
	if err := os.Rename(away, folder); err != nil {
		t.Fatal(err)
	}
	if f, err := c.Get(t.Context(), []byte("a"), record.Moment{}); err != nil || string(f.Content) != "2" {
		t.Errorf("%+v, %v", f, err)
	}
	if names, err := os.ReadDir(folder); err != nil || len(names) != 3 { // with the lock and the name of the vault
		t.Errorf("%v, %v", names, err)
	}
}

// TestStagedAgain: a transaction with an upload whose checkpoint could not be kept is committed
// again, and happened once.
func TestStagedAgain(t *testing.T) {
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	folder := filepath.Join(t.TempDir(), "state")
	if err := os.Mkdir(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	s := &scene{t: t, url: url, real: api(url)}
	c := dial(t, s.open(), vkey, filepath.Join(folder, "checkpoint"))
	v, err := c.Stage(t.Context(), bytes.NewReader(make([]byte, 1<<20)), 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	tx := (&client.Tx{}).Put([]byte("a"), v, client.PutOptions{})
	s.moveDuringCommit(folder, folder+".away")
	if _, err := c.Commit(t.Context(), tx); err == nil {
		t.Error("the checkpoint was kept nowhere")
	}
	if err := os.Rename(folder+".away", folder); err != nil {
		t.Fatal(err)
	}
	if r := mustCommit(t, c, tx); !r.Replayed {
		t.Errorf("it happened again, as record %d", r.Seq)
	}
}

// TestManyStates: many clients with one file, as processes have it, end with the newest.
func TestManyStates(t *testing.T) {
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	state := filepath.Join(t.TempDir(), "checkpoint")
	var all sync.WaitGroup
	var newest [8]uint64
	for i := range newest {
		all.Go(func() {
			for range 5 {
				c, err := client.New(client.Options{URL: url, Vault: "main", VKey: vkey, Token: token, State: state, Patience: time.Second})
				if err == nil {
					_, err = c.Commit(t.Context(), put(fmt.Sprint(i), "1"))
				}
				if err != nil {
					t.Error(err)
					return
				}
				known, _ := c.Checkpoint()
				newest[i] = known.Size
			}
		})
	}
	all.Wait()
	kept, _ := dial(t, url, vkey, state).Checkpoint()
	for _, size := range newest {
		if kept.Size < size {
			t.Errorf("kept are %d records, somebody knew %d", kept.Size, size)
		}
	}
}
