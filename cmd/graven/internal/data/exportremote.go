package data

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"sync"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/export"
)

// downloadPackage fills the folder from a server, and verifies it.
func downloadPackage(ctx context.Context, a *cli.App, v *target.Remote, r *packageRequest, folder *export.Folder) (*pack.Report, error) {
	if err := r.resolve(a, v.View()); err != nil {
		return nil, err
	}
	arrives := sync.OnceFunc(a.NewProgress("").AwaitServer("selecting the records"))
	defer arrives()
	bar := a.NewFilesProgress("verified")
	defer bar.End()
	request := client.PackageRequest{Selection: r.selection, At: r.options.At.At, Unsigned: r.options.Unsigned, DataSubject: r.subject, Partial: r.partial}
	request.Verified, request.VerifiedShare = bar.Files, bar.Share
	result, err := v.Client.AuditPackage(ctx, request, func(archive io.Reader) (fs.FS, error) {
		arrives()
		return folder.FS(), export.Unpack(ctx, archive, folder, r.options.Progress)
	})
	if err = target.Answered(err); errors.Is(err, base.ErrReadOnly) {
		return nil, cli.WithHint(err, "If the server has only a mirror, add --unsigned; the proofs are the same, and the recipient verifies\nthe package with --allow-unsigned.")
	} else if err != nil {
		return nil, err
	}
	warnOfStamps(ctx, a, v.Timestamps())
	return result.Report, nil
}
