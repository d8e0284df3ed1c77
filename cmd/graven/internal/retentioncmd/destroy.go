package retentioncmd

// graven dispose --version destroys single versions on purpose.

import (
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// parseVersions reads the values of --version, and refuses the flags that do not go with them.
func parseVersions(texts []string, r retention.DisposeRequest, override bool) (versions []retention.KeyVersion, err error) {
	switch {
	case len(texts) == 0 && override:
		return nil, cli.Usage("--override applies only to --version")
	case len(texts) == 0:
		return nil, nil
	case r.Class != "":
		return nil, cli.Usage("--version cannot be used with --class")
	case !r.DryRun && record.IsBlank(r.Reason):
		return nil, cli.Usage("--version requires --reason TEXT; to see the plan first, add --dry-run")
	}
	for _, text := range texts {
		at := strings.LastIndexByte(text, '@')
		n, err := strconv.ParseUint(text[at+1:], 10, 63)
		if at < 1 || err != nil || n == 0 {
			return nil, cli.Usage("--version %q: expected KEY@N, such as report.pdf@2; %w lists the numbers", text, notice.Run("graven history KEY"))
		}
		key, err := cli.ParseKey(text[:at])
		if err != nil {
			return nil, err
		}
		versions = append(versions, retention.KeyVersion{Key: key, N: n})
	}
	return versions, nil
}

func destroy(ctx context.Context, a *cli.App, disposer retention.Disposer, r retention.DisposeRequest) error {
	report, err := disposer.Dispose(context.WithoutCancel(ctx), r)
	switch {
	case report != nil:
		return errors.Join(err, a.PrintReport(report, func(w io.Writer) { printDestruction(w, r.Versions, report) }), report.Unfinished())
	case errors.Is(err, errreason.NeedsApproval):
		return askApprover(a, err)
	case errors.Is(err, base.ErrDenied):
		return cli.WithHint(err, "Nothing was destroyed.")
	}
	return notFound(err, "Nothing was destroyed. List the versions with: ", notice.Run("graven history KEY"))
}

func printDestruction(w io.Writer, versions []retention.KeyVersion, r *retention.DisposeReport) {
	label := "destroyed"
	if r.DryRun {
		label = "to destroy"
	}
	for _, v := range versions {
		field(w, label, "version %d of %s", v.N, cli.FormatKey(v.Key))
	}
	shown := *r
	shown.Disposed = slices.Clone(r.Disposed)
	for i := range shown.Disposed {
		shown.Disposed[i].Due = shown.Disposed[i].Values // so that no line calls the versions expired
	}
	printDisposal(w, &shown, "remains")
}
