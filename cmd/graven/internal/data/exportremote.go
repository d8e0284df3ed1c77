package data

import (
	"context"
	"errors"
	"io"
	"io/fs"

	"graven"
	"graven/audit/pack"
	"graven/audit/pack/export"
	"graven/client"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
)

// downloadPackage fills the folder from a server, and verifies it.
func downloadPackage(ctx context.Context, a *cli.App, r *packageRequest, folder *export.Folder) (report *pack.Report, err error) {
	err = target.WithLedger(ctx, a, true, func(v target.Ledger) error {
		if err := r.resolve(a, v.View()); err != nil {
			return err
		}
		bar := a.NewProgress("verified")
		defer bar.End()
		request := client.PackageRequest{Selection: r.selection, At: r.options.At.At, Unsigned: r.options.Unsigned, DataSubject: r.subject}
		request.Verified = func(files int, bytes int64) { bar.Show(files, bytes, -1) }
		result, err := v.(*target.Remote).Client.AuditPackage(ctx, request, func(archive io.Reader) (fs.FS, error) {
			return folder.FS(), export.Unpack(archive, &countingSink{Sink: folder, progress: r.options.Progress})
		})
		if err == nil {
			report = result.Report
			warnOfStamps(ctx, a, v.Timestamps())
		}
		return target.Answered(err)
	})
	switch {
	case errors.Is(err, graven.ErrReadOnly):
		err = cli.WithHint(err, "If the server has only a mirror, add --unsigned; the proofs are the same, and the recipient verifies\nthe package with --allow-unsigned.")
	case errors.Is(err, graven.ErrNotFound):
		err = cli.WithHint(err, "") // the usual advice is about keys
	}
	return report, err
}

// countingSink reports the progress of a download.
type countingSink struct {
	export.Sink
	progress func(files int, bytes int64)
	files    int
	bytes    int64
}

func (s *countingSink) Create(name string, size int64) (io.WriteCloser, error) {
	s.progress(s.files, s.bytes)
	s.files, s.bytes = s.files+1, s.bytes+size
	return s.Sink.Create(name, size)
}
