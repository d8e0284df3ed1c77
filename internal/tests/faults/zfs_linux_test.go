//go:build zfs

package faults

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
	"graven/internal/wire/errkind"
)

const (
	zfsKills    = 10
	zfsSnapshot = "@earlier"
)

// TestZFS shows what docs/operate/sizing.md says about zfs-fuse. Each case runs in a child process, with its own
// daemon and pool.
func TestZFS(t *testing.T) {
	for _, c := range []struct {
		name   string
		kind   tally.Kind
		faults int
		story  func(*zfsStore)
	}{
		{"another file fills the pool", tally.FullDisks, 1, zfsFilledByOther},
		{"the store fills the pool", tally.FullDisks, 1, zfsFilledByStore},
		{"killed server", tally.Kills, zfsKills, zfsKillServer},
		{"killed daemon", tally.Kills, zfsKills, zfsKillDaemon},
		{"rollback to a stopped store", tally.Exchanges, 1, func(s *zfsStore) { zfsRollback(s, snapshotStopped) }},
		{"rollback to a running store", tally.Exchanges, 1, func(s *zfsStore) { zfsRollback(s, snapshotRunning) }},
		{"signer and a stopped store", tally.Exchanges, 1, func(s *zfsStore) { zfsRollbackWithSigner(s, snapshotStopped) }},
		{"signer and a running store", tally.Exchanges, 1, func(s *zfsStore) { zfsRollbackWithSigner(s, snapshotRunning) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			if home := os.Getenv(lifeEnv); home != "" {
				c.story(newZFSStore(newZFSPool(t, home)))
				return
			}
			if err := zfsMissing(); err != nil {
				tally.Skip(t, c.kind, c.faults, "ZFS needs root, namespaces, /dev/fuse and .ci/install-zfs: "+err.Error())
			}
			cmd := withOwnMounts(life(t, filepath.Dir(proctest.Program(t))))
			cmd.Args = append(cmd.Args, "-test.v", "-test.timeout=15m")
			out, err := cmd.CombinedOutput()
			t.Logf("the child process printed:\n%s", out)
			if err != nil {
				t.Fatal(err)
			}
			tally.Add(t, c.kind, c.faults)
		})
	}
}

// refusedAs reports whether the server answered with an error of this kind.
func refusedAs(err, kind error) bool {
	answer, ok := errors.AsType[*connect.Error](err)
	return ok && errors.Is(errkind.Received(answer), kind)
}

// requireNoSpace accepts both answers to a full pool. Without fallocate, it depends on which write finds it full.
func requireNoSpace(s *zfsStore, err error) {
	s.t.Helper()
	s.t.Logf("after %d acknowledged writes: %v", len(s.acknowledged()), err)
	if !refusedAs(err, base.ErrFull) && !refusedAs(err, base.ErrPoisoned) {
		s.t.Fatal("expected a full disk or a poisoned vault")
	}
}

// resumeWithSpace frees the pool. Only a vault that says that it is poisoned may need a restart.
func resumeWithSpace(s *zfsStore) {
	s.shrinkFiller(0)
	err := s.writeMany(20)
	if refusedAs(err, base.ErrPoisoned) {
		s.t.Log("the vault needs a restart")
		s.noError(s.server.Stop())
		s.startServer()
		err = s.writeMany(20)
	}
	s.noError(err)
	s.stopAndCheck()
}

func zfsFilledByOther(s *zfsStore) {
	s.startServer()
	s.noError(s.writeMany(20))
	s.fill()
	s.smallOnly = true // so that a commit finds the pool full, not an upload
	requireNoSpace(s, s.writeMany(5000))
	s.readBack(s.acknowledged())
	resumeWithSpace(s)
}

func zfsFilledByStore(s *zfsStore) {
	s.startServer()
	s.shrinkFiller(s.fill() - 8<<20)
	s.noError(s.writeMany(20))
	err := s.writeMany(5000)
	if s.daemonDied() {
		// zfs-fuse aborts if only a part of a write fits. The acknowledged writes must survive that too.
		s.t.Log(s.daemon.Wait(), s.daemon.Report())
		s.server.Kill()
		s.reimport()
		s.shrinkFiller(0)
		s.startServer()
	} else {
		requireNoSpace(s, err)
	}
	s.readBack(s.acknowledged())
	resumeWithSpace(s)
}

func zfsKillServer(s *zfsStore) {
	s.startServer()
	for round := range zfsKills {
		_ = s.underWrites(10+7*round, s.server.Kill) // the writes in flight fail
		s.startServer()
		s.readBack(s.acknowledged())
	}
	s.stopAndCheck()
}

// zfsKillDaemon loses what ZFS had only in memory, so the import must replay its intent log.
func zfsKillDaemon(s *zfsStore) {
	s.startServer()
	for round := range zfsKills {
		_ = s.underWrites(10+7*round, s.daemon.Kill) // the writes in flight fail
		if s.writeOne() == nil {
			s.t.Fatal("a write was acknowledged without a file system")
		}
		s.server.Kill()
		s.reimport()
		s.startServer()
		s.readBack(s.acknowledged())
	}
	s.stopAndCheck()
}

// A snapshotter writes and takes a snapshot. It returns the writes that the snapshot must have.
type snapshotter func(s *zfsStore, name string) []receipt

func snapshotStopped(s *zfsStore, name string) []receipt {
	s.noError(s.writeMany(30))
	s.noError(s.server.Stop())
	s.tool("zfs", "snapshot", name)
	s.startServer()
	return s.acknowledged()
}

func snapshotRunning(s *zfsStore, name string) (before []receipt) {
	s.noError(s.underWrites(30, func() {
		before = s.acknowledged()
		s.tool("zfs", "snapshot", name)
	}))
	return before
}

// loseWrites takes a snapshot, writes more, stops the server and rolls back. It returns the writes before the snapshot,
// and the state file of a client that saw the last write. That checkpoint is also saved in the file "newest".
func loseWrites(s *zfsStore, take snapshotter) (kept []receipt, state string) {
	snapshot, state := s.name+zfsSnapshot, filepath.Join(s.home, "state")
	s.startServer()
	kept = take(s, snapshot)
	s.noError(s.writeMany(10))
	holder := s.newClient(state)
	s.noError(errors.Join(holder.Update(s.t.Context()), holder.Close(), s.server.Stop()))
	_, newest := holder.Checkpoint()
	s.noError(os.WriteFile(filepath.Join(s.home, "newest"), newest, 0o600))
	s.rollBack(snapshot)
	return kept, state
}

// zfsRollback shows that the store cannot notice a rollback, and that a client with a newer checkpoint does.
func zfsRollback(s *zfsStore, take snapshotter) {
	kept, state := loseWrites(s, take)
	all := s.acknowledged()
	s.expect(0, "", "check")
	s.startServer()
	s.readBack(kept)
	newer := must(os.ReadFile(state))
	holderRefuses := func(log string) {
		// Each client has its own copy, so that none remembers an earlier refusal.
		s.noError(os.WriteFile(state+log, newer, 0o600))
		if err := s.newClient(state + log).Update(s.t.Context()); !errors.Is(err, client.ErrLie) {
			s.t.Errorf("a client with a newer checkpoint, shown the %s log: %v", log, err)
		}
	}
	holderRefuses("shorter")
	s.receipts = kept
	s.noError(s.writeMany(len(all)))
	holderRefuses("forked")
	s.stopAndCheck()
	if err := intact(s.dir, all); !errors.Is(err, errLost) {
		s.t.Errorf("the receipts do not show the loss: %v", err)
	}
	s.rollBack(s.name + zfsSnapshot)
	adoptAfterRollback(s, kept)
}

// adoptAfterRollback follows the manual's advice.
func adoptAfterRollback(s *zfsStore, kept []receipt) {
	s.expect(0, "continues under the new origin", "adopt", "--vault", "main", "--new-origin", "--newest", "newest", "--reason", "rollback")
	s.noError(intact(s.dir, kept))
}

// zfsRollbackWithSigner shows that a signer outside the pool prevents a second history.
func zfsRollbackWithSigner(s *zfsStore, take snapshotter) {
	s.startSigner()
	kept, _ := loseWrites(s, take)
	heads := filepath.Join(s.home, "signer", "heads")
	signed := string(must(os.ReadFile(heads)))
	const refusal = "the signer has signed records that this vault does not have"
	s.expect(0, refusal, "check")
	s.expect(0, `"warnings":["the files are intact, but the signer refuses`, "check", "-o", "json")
	s.expect(4, refusal, "put", "another", os.DevNull)
	s.startServer()
	if err := s.writeOne(); !refusedAs(err, base.ErrReadOnly) {
		s.t.Errorf("a write after the rollback: %v", err)
	}
	if _, err := s.client.Get(s.t.Context(), []byte(kept[0].key), record.Moment{}); !refusedAs(err, base.ErrReadOnly) {
		s.t.Errorf("a read after the rollback: %v", err)
	}
	if string(must(os.ReadFile(heads))) != signed {
		s.t.Error("the signer signed after the rollback")
	}
}
