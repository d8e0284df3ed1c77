package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

var officer = retention.Change{Actor: "officer", Reason: "a test", Future: true}

func oneShard(o *Options, _ *base.Options) { o.Shards = 1 }

// with calls do on a machine's replica of the vault main, behind a barrier, until it works.
func (l *lab) with(m *machine, what string, do func(ctx context.Context, v *vault.Vault) error) {
	l.t.Helper()
	l.until(fmt.Sprintf("%s at node %d", what, m.member.ID), func(ctx context.Context) error {
		v, err := m.now().node.Load().Barrier(ctx, "main")
		if err != nil {
			return err
		}
		return do(ctx, v)
	})
}

// replica returns a machine's replica of the vault main once it has caught up.
func (l *lab) replica(m *machine) (opened *vault.Vault) {
	l.t.Helper()
	l.with(m, "catching up", func(_ context.Context, v *vault.Vault) error {
		opened = v
		return nil
	})
	return opened
}

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatalf("%v\n%s", err, l.tail(20))
	}
}

func setClass(ctx context.Context, v *vault.Vault, name, keep string) error {
	period, err := retention.ParsePeriod(keep)
	if err == nil {
		_, err = retentionadmin.New(v).SetClass(ctx, retention.Class{Name: name, Keep: period, Mode: retention.Compliance, Encrypt: true}, officer)
	}
	return err
}

// encrypting gives the vault main the encrypted class "people", through a follower.
func (l *lab) encrypting(keep string) {
	l.t.Helper()
	l.with(l.others(l.leader())[0], "setting a class", func(ctx context.Context, v *vault.Vault) error { return setClass(ctx, v, "people", keep) })
}

// putSecret writes a value of the class "people". The key is also the idempotency id.
func putSecret(ctx context.Context, v *vault.Vault, key, value, subject string) (*vault.Receipt, error) {
	c, err := v.StageBytes(ctx, []byte(value), "people")
	if err != nil {
		return nil, err
	}
	defer c.Discard()
	tx := &vault.Tx{Actor: "lab", ID: key, Class: "people", DataSubject: subject}
	tx.Put([]byte(key), c, vault.PutOptions{})
	return v.Commit(ctx, tx)
}

// secret is putSecret at a machine, until it works.
func (l *lab) secret(m *machine, key, value, subject string) (receipt *vault.Receipt) {
	l.t.Helper()
	l.with(m, "writing "+key, func(ctx context.Context, v *vault.Vault) (err error) {
		receipt, err = putSecret(ctx, v, key, value, subject)
		return err
	})
	return receipt
}

func (l *lab) shred(m *machine, subject string) (report *retention.Report) {
	l.t.Helper()
	l.with(m, "shredding", func(ctx context.Context, v *vault.Vault) (err error) {
		report, err = retentionadmin.New(v).Shred(ctx, retention.ShredRequest{DataSubject: subject, Expired: subject == "", Change: officer})
		return err
	})
	return report
}

// pending returns the lines of a report that contain a text.
func pending(r *retention.Report, text string) []string {
	return slices.DeleteFunc(notice.Texts(r.Pending), func(line string) bool { return !strings.Contains(line, text) })
}

func (l *lab) erased(m *machine, key string, by uint64) {
	l.t.Helper()
	_, err := read(l.replica(m).View(), key)
	if e, is := errors.AsType[*retention.ErasedError](err); !is || e.Seq != by {
		l.t.Errorf("node %d reads %s with the error %v, expected it to be erased by record %d", m.member.ID, key, err, by)
	}
}

// filesWith lists the files on a machine's disk that contain a text.
func (m *machine) filesWith(text string) (names []string) {
	for name, content := range allFiles(m.disk, ".") {
		if strings.Contains(content, text) {
			names = append(names, name)
		}
	}
	return names
}

// keyLines returns the lines on a machine's disk, in any file, that hold a wrapped data key.
func (m *machine) keyLines(id string) (lines []string) {
	for name, content := range allFiles(m.disk, ".") {
		if _, after, found := strings.Cut(content, "\n"+id+" "); found && !strings.HasPrefix(after, "shredded ") {
			lines = append(lines, name)
		}
	}
	return lines
}

func (l *lab) dataKey(m *machine, key string) string {
	l.t.Helper()
	versions, err := retentionadmin.New(l.replica(m)).Show(l.t.Context(), []byte(key))
	l.must(err)
	return versions[0].DataKey
}

// sameKeyrings waits until the machines have the same batches, without reading a value.
func (l *lab) sameKeyrings(machines ...*machine) {
	l.t.Helper()
	l.until("the exchange of keys", func(context.Context) error {
		var first []datakeys.BatchID
		for i, m := range machines {
			batches, err := keyringOf(l.replica(m)).Batches()
			if i == 0 {
				first = batches
			}
			if err != nil || !slices.Equal(first, batches) {
				return errors.Join(err, fmt.Errorf("node %d has %d batches, the first has %d", m.member.ID, len(batches), len(first)))
			}
		}
		return nil
	})
}

// rebuild sets a machine's replica of the vault main aside, and waits for the new one.
func (l *lab) rebuild(m *machine) {
	l.t.Helper()
	old := l.replica(m)
	m.now().node.Load().shard(1).named("main").Damaged(base.ErrDamaged)
	l.with(m, "rebuilding", func(_ context.Context, v *vault.Vault) error {
		if v == old {
			return errNotHere
		}
		return nil
	})
}

func (l *lab) skip(d time.Duration) { l.skipped.Add(int64(d)) }
