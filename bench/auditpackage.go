package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/local"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/export"
	"graven/internal/oversight/pack/verify"
	"graven/internal/oversight/timestamps"
)

// packageParts measures audit packages of a quarter, a half and all of the entries. Each step is a process, so that its
// peak memory is its own.
func packageParts() (parts []part) {
	for _, share := range []uint64{4, 2, 1} {
		parts = append(parts,
			part{share: share, measure: loadStamped},
			part{share: share, measure: packageStep("write", writePackage)},
			part{share: share, measure: packageStep("stream an earlier position", streamEarlierPackage)},
			part{share: share, measure: packageStep("verify", verifyPackage)},
			part{share: share, measure: func(_ context.Context, t task) ([]metric, error) { return nil, os.RemoveAll(packageFile(t, "")) }},
		)
	}
	return parts
}

// packageFile names what the steps share. The task's own folder is removed after each step.
func packageFile(t task, name string) string { return filepath.Join(t.Dir+"-kept", name) }

// loadStamped loads and stamps the store, and saves what a verifier is given.
func loadStamped(ctx context.Context, t task) ([]metric, error) {
	own := t
	own.Dir = packageFile(t, "store")
	if err := os.MkdirAll(packageFile(t, ""), 0o755); err != nil {
		return nil, err
	}
	return withPeer(ctx, own, func(p *gravenPeer) ([]metric, error) {
		authority := tsatest.New(time.Now)
		server := httptest.NewServer(authority)
		defer server.Close()
		stamper := timestamps.New(p.vault, timestamps.Options{})
		settings := stamping.Settings{Authorities: []stamping.Authority{{URL: server.URL, Roots: [][]byte{authority.Root.Raw}}}}
		if _, err := stamper.Set(ctx, settings, retention.Change{}); err != nil {
			return nil, err
		}
		if err := fill(ctx, p, loadedKeys, t.N); err != nil {
			return nil, err
		}
		_, err := stamper.Stamp(ctx)
		return nil, errors.Join(err,
			os.WriteFile(packageFile(t, "log.vkey"), []byte(p.vault.VKeys()[0]), 0o644),
			os.WriteFile(packageFile(t, "root.der"), authority.Root.Raw, 0o644))
	})
}

// packageStep times a step, which must have dealt with all entries and their evidence records.
func packageStep(name string, step func(context.Context, task) (*pack.Report, error)) func(context.Context, task) ([]metric, error) {
	return func(ctx context.Context, t task) ([]metric, error) {
		began := time.Now()
		report, err := step(ctx, t)
		took := time.Since(began)
		if err != nil {
			return nil, err
		}
		if report.Entries != t.N || report.Stamped != t.N {
			return nil, fmt.Errorf("%s: %d entries, of which %d are stamped; expected %d", name, report.Entries, report.Stamped, t.N)
		}
		peak, err := peakMemory()
		return []metric{
			less(name, "s", took.Seconds()),
			less(name+", for each entry", "µs", took.Seconds()*1e6/float64(t.N)),
			less(name+", peak memory", "MB", peak),
		}, err
	}
}

// exportTo opens the store as the command does, and writes the package of the position that is so many records back.
func exportTo(ctx context.Context, t task, sink export.Sink, back uint64) (_ *pack.Report, err error) {
	store, err := local.Open(ctx, packageFile(t, "store"), base.Options{ReadOnly: true})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	v, err := store.Vault(ctx, "main")
	if err != nil {
		return nil, err
	}
	return export.Write(ctx, v, pack.Selection{}, sink, export.Options{At: record.Moment{At: v.View().Seq() - back}})
}

func writePackage(ctx context.Context, t task) (*pack.Report, error) {
	folder, err := export.CreateFolder(packageFile(t, "package"))
	if err != nil {
		return nil, err
	}
	report, err := exportTo(ctx, t, folder, 0)
	if err != nil {
		return nil, errors.Join(err, folder.Abort())
	}
	return report, folder.Commit()
}

// streamEarlierPackage takes the position before the last stamp, whose state has to be rebuilt.
func streamEarlierPackage(ctx context.Context, t task) (*pack.Report, error) {
	stream := export.NewTar(io.Discard, packageFile(t, ""))
	defer stream.Abort()
	report, err := exportTo(ctx, t, stream, 2)
	return report, errors.Join(err, stream.Commit())
}

func verifyPackage(ctx context.Context, t task) (*pack.Report, error) {
	vkey, keyErr := os.ReadFile(packageFile(t, "log.vkey"))
	root, rootErr := os.ReadFile(packageFile(t, "root.der"))
	if err := errors.Join(keyErr, rootErr); err != nil {
		return nil, err
	}
	verifier, keyErr := proof.NewVerifier(string(vkey))
	roots, rootErr := tsa.ParseCertificates(root)
	if err := errors.Join(keyErr, rootErr); err != nil {
		return nil, err
	}
	result, err := verify.Package(ctx, os.DirFS(packageFile(t, "package")), verifier, verify.Options{Roots: roots})
	if err != nil {
		return nil, err
	}
	return result.Report, nil
}
