package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"connectrpc.com/connect"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/client"
	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/server/inspect"
	"graven/internal/server/reads"
	"graven/internal/server/safeguards"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/util/owner"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/maintenance"
)

// serverSource has the errors of a local store.
type serverSource struct {
	a      *cli.App
	server *client.Maintenance
	vaults map[string]maintenance.Vault
}

func openServer(ctx context.Context, a *cli.App) (source, coverage, error) {
	var c coverage
	o, err := target.Options(a)
	if err != nil {
		return nil, c, err
	}
	s := &serverSource{a: a}
	if s.server, err = client.NewMaintenance(o); err != nil {
		return nil, c, cli.Usage("%w", err)
	}
	var list target.VaultList
	if list, s.vaults, err = target.AuditedVaults(ctx, a); err != nil {
		return nil, c, err
	}
	c.take(a, list)
	if lost := lostVaults(list.Lost...); lost != nil && !a.Conf.VaultGiven { // as a gap, since --take-over cannot reach the server's store
		c.gap = errors.Join(c.gap, cli.WithHint(lost, "Run ", notice.Run("graven check --store DIR"), " on the server's machine, which says what to do."))
	}
	if c.gap != nil && len(c.all) == 0 {
		return nil, c, c.gap
	}
	c.choose(a, s.Identify)
	return s, c, nil
}

// addLedgers adds the read ledgers that the server will create when it records this backup.
func (s *serverSource) addLedgers(c *coverage) {
	for _, name := range slices.Clone(c.names) {
		if ledger := name + reads.Suffix; s.vaults[name].Reads && !s.vaults[name].Mirror && !slices.Contains(c.all, ledger) {
			c.all, c.names = append(c.all, ledger), append(c.names, ledger)
		}
	}
}

func (s *serverSource) lacksLedger(name string) bool { return s.vaults[name].LacksLedger }

// Identify implements [backupset.Store].
func (s *serverSource) Identify(name string) vaultdir.VaultInfo {
	v := s.vaults[name]
	return vaultdir.VaultInfo{ID: v.ID, Name: v.Name, Mirror: v.Mirror, LogBytes: v.LogBytes, BlockBytes: v.BlockBytes}
}

func (s *serverSource) check(ctx context.Context, name string, o inspect.Options, found func(base.Finding)) ([]inspect.Result, error) {
	said, err := s.server.Check(ctx, name, client.CheckOptions{Quick: o.Quick, Resume: o.Resume, Ledger: o.Ledger, Event: func(e maintenance.Event) {
		switch {
		case e.Begin != "":
			o.Begin(e.Begin)
		case e.Bytes != nil:
			o.Progress(e.Bytes.Done, e.Bytes.Total)
		case e.Stamps != nil:
			o.Stamps(uint64(e.Stamps.Done), uint64(e.Stamps.Total))
		case e.Finding != nil:
			found(inspect.DecodeFinding(*e.Finding))
		}
	}})
	if err != nil {
		failed := []inspect.Result{{Vault: name, Err: target.Answered(err)}}
		if o.Ledger {
			failed = append(failed, inspect.Result{Vault: name + reads.Suffix, Err: failed[0].Err})
		}
		return failed, nil
	}
	var results []inspect.Result
	for _, one := range said {
		r := inspect.Result{Vault: one.Vault, Err: target.Answered(client.EventError(one.Error))}
		if one.Report != nil {
			r.Report, err = inspect.DecodeReport(one.Vault, one.Report)
		}
		if err != nil || r.Report == nil && r.Err == nil {
			return nil, errors.Join(fmt.Errorf("%w: it has no valid report on vault %q", client.ErrLie, one.Vault), err)
		}
		results = append(results, r)
	}
	return results, nil
}

// beginChecks allows one check at a time, because the server has other work, and its findings are printed as they come.
func (s *serverSource) beginChecks(context.Context, bool) (checkLimits, func() error, error) {
	return checkLimits{vaults: 1}, func() error { return nil }, nil
}

func (s *serverSource) beginSet(dir string, names, all []string) (*backupset.Writer, error) {
	return backupset.Begin(s, dir, names, all)
}

func (s *serverSource) backup(ctx context.Context, name, dir string, o backup.Options) (*backup.Report, error) {
	from, err := s.vault(ctx, name)
	if err != nil {
		return &backup.Report{}, err
	}
	if err := owner.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	disk, err := osfs.Open(dir)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	r, err := backup.Receive(ctx, from, disk, o)
	if err != nil {
		err = fmt.Errorf("%s: %w", dir, err)
	}
	return r, errors.Join(err, disk.Close())
}

func (s *serverSource) stream(ctx context.Context, name string, to backup.Stream, o backup.Options) (*backup.Report, error) {
	return s.send(ctx, name, func(from backup.Source) (*backup.Report, error) { return backup.ReceiveStream(ctx, from, to, o) })
}

func (s *serverSource) send(ctx context.Context, name string, use func(backup.Source) (*backup.Report, error)) (*backup.Report, error) {
	from, err := s.vault(ctx, name)
	if err != nil {
		return &backup.Report{}, err
	}
	return use(from)
}

// unsavedKeys trusts the server, which brings its key backup up to date and reads it before it ends a backup.
func (s *serverSource) unsavedKeys(ctx context.Context, name string, signingCopied, _ bool) (string, error) {
	o, err := target.Options(s.a)
	if err != nil {
		return "", err
	}
	api, _, err := client.Raw(o)
	if err != nil {
		return "", err
	}
	status, err := api.GetStatus(ctx, connect.NewRequest(&ledgerpb.GetStatusRequest{Vault: name}))
	if err != nil {
		return "", target.Answered(err)
	}
	signing, data := safeguards.UnsavedKeys(status.Msg.Safeguards)
	return keybackup.NameKeys(signing && !signingCopied, data), nil
}

func (s *serverSource) ids(names []string) (map[string]string, error) { return idsOf(s, names), nil }

// vault prepares the backup of a vault. If its verifier key is known, the backup must belong to the history that this
// machine has seen.
func (s *serverSource) vault(ctx context.Context, name string) (backup.Source, error) {
	from := backup.Source{Name: name, Ask: func(ctx context.Context, request []byte) (io.ReadCloser, error) {
		body, err := s.server.Backup(ctx, name, request)
		if err != nil {
			return nil, target.Answered(err)
		}
		return answeredBody{body}, nil
	}}
	known, err := target.DialIfKnown(ctx, s.a, name)
	if known != nil {
		from.Accept = func(note []byte) error { return target.Answered(known.Client.Accept(ctx, note)) }
	}
	return from, err
}

// answeredBody is a response with the errors of a local store.
type answeredBody struct{ io.ReadCloser }

func (b answeredBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	return n, target.Answered(err)
}

func (*serverSource) vouches(ctx context.Context, key *target.TrustedKey, name string) (bool, error) {
	return key.CoversServed(ctx, name)
}

func (*serverSource) advise(advice notice.Notice) notice.Notice {
	if advice.Text == "" {
		return advice
	}
	return notice.Of(advice, "\nStop the server, and do that on its machine with --store DIR instead of --server. ", replicaAdvice)
}
