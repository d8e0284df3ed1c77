package target

// This file says what a command is willing to sign through a server; see package signedwire. Package client does that
// for commits, classes and holds.

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/wire/signedwire"
)

// signing returns the HTTP client of o, which signs the writes if there is a signing key.
func (r *Remote) signing(o client.Options) *http.Client {
	base, err := url.Parse(strings.TrimSuffix(o.URL, "/"))
	if r.App.Conf.Sign == "" || err != nil { // package client reports a bad URL
		return o.HTTP
	}
	r.genesis = sync.OnceValues(func() (*record.Genesis, error) {
		first, err := r.Client.Record(r.ctx, 0)
		if err != nil {
			return nil, fmt.Errorf("--sign requires a proof of the vault's first record: %w", Answered(err))
		}
		if genesis, ok := first.Record.Body.(*record.Genesis); ok {
			return genesis, nil
		}
		return nil, fmt.Errorf("%w: record 0 does not create a vault", client.ErrLie)
	})
	return &http.Client{Transport: signedwire.Transport{Next: o.HTTP.Transport, Base: base.Path, Author: r.signer}}
}

// signer returns who signs, and for which vault. Both are zero without a signing key.
func (r *Remote) signer() (by retention.Change, genesis *record.Genesis, err error) {
	if r.App.Conf.Sign == "" {
		return by, nil, nil
	}
	if r.App.Conf.Actor == "" {
		return by, nil, cli.Usage("--sign with --server requires --actor, with the name under which the vault's policy lists the key")
	}
	if by, err = r.App.Change(""); err == nil {
		genesis, err = r.genesis()
	}
	return by, genesis, err
}

// erasure accepts the drafts of a shred or a disposal. Only the server knows the pseudonym of a data subject, the rows
// under a data key, and the contents of a block.
type erasure struct {
	retention.ShredRequest
	disposes  bool
	lifecycle func() []retention.PruneRule // the proven rules of a disposal
	pseudonym string                       // of the first data key
	drafts    int
}

func (e *erasure) expect(ctx context.Context) context.Context {
	if e.DryRun {
		return ctx
	}
	return signedwire.Expect(ctx, signedwire.Expected{ID: new(""), Accepts: func(draft []record.Op) bool {
		e.drafts++
		return !slices.ContainsFunc(draft, func(op record.Op) bool { return !e.allows(op) })
	}})
}

func (e *erasure) allows(op record.Op) bool {
	switch key := string(op.Key); {
	case op.Kind == record.OpIf, op.Kind == record.OpDelete && op.Space == record.SpaceSQL:
		return true
	case op.Kind == record.OpPut && op.Space == record.SpaceHidden: // a version that is pruned
		return e.disposes
	case op.Kind == record.OpDelete && op.Space == record.SpaceUser:
		deletes := func(r retention.PruneRule) bool { return r.ExpireDays > 0 && strings.HasPrefix(key, r.Prefix) }
		return e.disposes && slices.ContainsFunc(e.lifecycle(), deletes)
	case !retain.IsFact(&op):
		return false
	case key == retain.ErasureKey, key == retain.DisposalKey:
		note, err := retain.Note{Reason: e.Reason}.Encode()
		return err == nil && op.Value == record.IDOf(note)
	case op.Kind == record.OpPut: // the rule accepts a shred only with the deletion of its marker
		return strings.HasPrefix(key, retain.ShredPrefix) || e.disposes && strings.HasPrefix(key, retain.DisposePrefix)
	}
	b, err := retain.ParseMarker(string(op.Key))
	e.pseudonym = cmp.Or(e.pseudonym, b.Pseudonym)
	return err == nil && (e.Class == "" || b.Class == e.Class) && (e.Expired || b.Pseudonym == e.pseudonym)
}

// expectDestruction lets a request sign only what destroys its versions.
func expectDestruction(ctx context.Context, r retention.DisposeRequest) context.Context {
	named := map[string]bool{}
	for _, v := range r.Versions {
		named[retention.VersionScope(v.Key, v.N).Value] = true
	}
	describes := func(key string) bool { // it begins like the file metadata of a named version
		stem, _, isPart := strings.Cut(key, retain.FileMetaMarker)
		return isPart && slices.ContainsFunc(r.Versions, func(v retention.KeyVersion) bool { return strings.HasPrefix(string(v.Key), stem) })
	}
	note, _ := retain.Note{Reason: r.Reason}.Encode() // the server refuses a bad reason
	allows := func(op record.Op) bool {
		key := string(op.Key)
		_, version, destroys := retain.ParseDestroyKey(key)
		switch {
		case op.Kind != record.OpPut:
			return op.Kind == record.OpIf
		case !retain.IsFact(&op):
			return op.Space == record.SpaceHidden && (named[key] || describes(key)) || retain.IsFileMeta(&op) && describes(key)
		case key == retain.DisposalKey, key == retain.OverrideKey && r.Override:
			return op.Value == record.IDOf(note)
		case destroys:
			return named[version.Value] || describes(version.Value)
		case strings.HasPrefix(key, retain.DestroyMetadataPrefix):
			return true // it is valid only with the fact of its version
		}
		return key == retain.RecordsKey || strings.HasPrefix(key, retain.DisposePrefix)
	}
	return signedwire.Expect(ctx, signedwire.Expected{ID: new(""), Accepts: func(draft []record.Op) bool {
		return !r.DryRun && !slices.ContainsFunc(draft, func(op record.Op) bool { return !allows(op) })
	}})
}

// annotate warns if a report may lack the transactions of earlier rounds.
func (e *erasure) annotate(r *retention.Report) {
	if r != nil && e.drafts > 1 {
		r.Warnings = append(r.Warnings, notice.PartialList.Of(`this erasure took several signatures, and the report may list only the last step; "`, notice.Run("graven log"), `" shows all`))
	}
}
