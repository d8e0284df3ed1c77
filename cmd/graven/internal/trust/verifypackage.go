package trust

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/notice"
	"graven/internal/format/record/events"
	"graven/internal/oversight/pack"
	packverify "graven/internal/oversight/pack/verify"
	"graven/internal/util/manyfiles"
)

// packageVerifyFlags are the flags of verify that apply to an audit package. Any other would be a check that is not made.
const packageVerifyFlags = "vkey cosigner policy handover min-size tsa-root allow-unsigned"

func isFolder(name string) bool {
	info, err := os.Stat(name)
	return name != "-" && err == nil && info.IsDir()
}

// verifyFileOrPackage verifies a proof, or the audit package in a folder or a ZIP archive.
func verifyFileOrPackage(cmd *cobra.Command, a *cli.App, name string, o verifyOptions) (err error) {
	isPackage := isFolder(name) || isZip(name)
	if !isPackage && o.allowUnsigned {
		return cli.Usage("--allow-unsigned is for an audit package, but %s is not a folder or a .zip file", name)
	}
	if !isFolder(name) && slices.Contains([]string{".tar", ".tgz", ".gz", ".7z", ".zst", ".xz"}, strings.ToLower(filepath.Ext(name))) {
		return cli.Usage("%s is an archive; unpack it, and give the proof or the folder of the audit package", name)
	}
	if !isPackage {
		err = verify(cmd.Context(), a, name, o)
		if dir := filepath.Dir(name); err != nil && slices.Contains([]string{"index.html", pack.ReportFile, "SHA256SUMS"}, filepath.Base(name)) && isFolder(filepath.Join(dir, "proofs")) {
			err = cli.WithHint(err, "This file is part of an audit package. Give the package's folder instead: "+cli.Quote(cli.OneLine(dir)))
		}
		return err
	}
	if isFolder(name) && !looksLikePackage(os.DirFS(name)) {
		if commands := verifyEachPackage(name); commands != "" {
			return cli.WithHint(cli.Usage("%s is not an audit package, but has packages in its folders", name),
				"Verify each with the key of its vault:"+commands)
		}
		return cli.WithHint(cli.Usage("%s is a directory, but not an audit package: it has no %s", name, pack.ReportFile),
			"Give a proof file, or a folder from graven export --audit-package. To verify a store, use ", notice.Run("graven check"), ".")
	}
	cmd.LocalNonPersistentFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed && !slices.Contains(strings.Fields(packageVerifyFlags), f.Name) {
			err = cli.Usage("--%s does not apply to an audit package, such as %s", f.Name, name)
		}
	})
	if err != nil {
		return err
	}
	if isZip(name) {
		return announceFailure(a, verifyZip(cmd.Context(), a, name, o))
	}
	err = verifyPackage(cmd.Context(), a, name, manyfiles.NewDir(name), o)
	if err != nil && !isFolder(filepath.Join(name, "proofs")) {
		err = cli.WithHint(err, "The folder has no proofs. An export with --data-subject gets them only with --audit-package.")
	}
	return announceFailure(a, err)
}

// verifyEachPackage returns a line with a command for each package in a folder that export --all-vaults may have written.
func verifyEachPackage(dir string) (commands string) {
	entries, _ := os.ReadDir(dir) // without them, the caller gives general advice
	for _, e := range entries {
		if sub := filepath.Join(dir, e.Name()); e.IsDir() && looksLikePackage(os.DirFS(sub)) {
			commands += "\n  graven verify " + cli.Quote(cli.OneLine(sub)) + " --vkey @FILE"
		}
	}
	return commands
}

// announceFailure gives a person a headline if err is a verdict on the package. It returns err.
func announceFailure(a *cli.App, err error) error {
	if err != nil && a.ForPerson() && cli.Code(err) == cli.ExitDamage && !errors.As(err, new(*cli.UsageError)) {
		fmt.Fprintln(a.Out, a.Bold("Verification failed"))
	}
	return err
}

func verifyPackage(ctx context.Context, a *cli.App, dir string, folder fs.FS, o verifyOptions) error {
	t, err := trusted(ctx, a, o)
	if err != nil {
		return err
	}
	if o.handover != "" {
		if t.verifier, err = follow(ctx, a, t.verifier, o.handover); err != nil {
			return err
		}
	}
	options := packverify.Options{AllowUnsigned: o.allowUnsigned, Now: a.Now, Concurrent: true}
	if options.Roots, err = cli.ReadTSARoots(ctx, o.tsaRoots...); err != nil {
		return err
	}
	bar := a.NewFilesProgress("verified")
	options.Progress, options.Share = bar.Files, bar.Share
	r, err := packverify.Package(ctx, folder, t.verifier.AtLeast(o.minSize), options)
	bar.End()
	if err == nil {
		err = r.Proof.CheckCosigners(t.cosigner...)
	}
	if errors.Is(err, packverify.ErrRenamed) {
		return cli.Usage("%s: %w", dir, err)
	}
	if errors.Is(err, packverify.ErrUnsigned) {
		err = cli.WithHint(err, "A package from a mirror or a backup has no signature. If you expect that, add --allow-unsigned; all proofs are still verified.")
	}
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	for _, name := range r.Ignored[:min(len(r.Ignored), 10)] {
		a.Talk("note: ignored %s, which an operating system added; it is not part of the package", cli.OneLine(name))
	}
	if len(r.Ignored) > 10 {
		a.Talk("note: ignored %d more such files", len(r.Ignored)-10)
	}
	return packageVerdict(a, r, t, o)
}

func packageVerdict(a *cli.App, r *packverify.Result, t trust, o verifyOptions) error {
	report := r.Report
	says := append(slices.Clone(r.Says), "The log's key has signed the report, and with it every file.")
	if !r.Signed {
		says[len(says)-1] = "The report is NOT SIGNED: anyone may have chosen the selection, and written index.html and README.txt."
	}
	says = append(says, stampWords(r, len(o.tsaRoots) > 0)...)
	out := cli.PackageItem(report, r.Signed)
	out["ok"], out["claim"], out["says"], out["ignored"] = true, "audit-package", says, append([]string{}, r.Ignored...)
	out["disclosed"] = disclosedItem(&r.Disclosed)
	if r.Events != nil {
		out["events"] = struct {
			*events.Tally
			*pack.Guesses
		}{r.Events, r.Guesses}
	}
	if report.Stamped > 0 {
		out["stamps"] = map[string]any{
			"trusted": len(o.tsaRoots) > 0, "first": cli.FormatTime(r.FirstStamp), "last": cli.FormatTime(r.LastStamp), "expires": cli.FormatTime(r.Expires),
		}
	}
	if o.cosigner != "" || o.policy != "" {
		out["cosigned"] = t.cosignedItems(r.Proof)
	}
	return a.Print(out, func(w io.Writer) {
		if a.ForPerson() {
			printPackageSummary(w, a, r, t, o, says)
			return
		}
		fmt.Fprintf(w, "verified\n\nselection  %s\n", a.Bold(cli.OneLine(report.Selection.String())))
		fmt.Fprintf(w, "position   record %d, committed at %s by the log's clock\n", report.Position, cli.FormatTime(report.Time))
		fmt.Fprintf(w, "log        %s, with %s\n", cli.OneLine(report.Checkpoint.Origin), cli.CountOf(report.Checkpoint.Size, "record"))
		if r.Events != nil {
			fmt.Fprintf(w, "matches    %d\n", r.Events.Matches)
		}
		if report.Possible > 0 {
			fmt.Fprintf(w, "possible   %d of them, in possible.jsonl\n", report.Possible)
		}
		fmt.Fprintf(w, "contents   %s\n\n", cli.PackageCounts(report))
		for _, line := range says {
			fmt.Fprintln(w, cli.OneLine(line))
		}
		t.sayCosigned(w, r.Proof)
		a.Talk("The package proves only the selection and the position shown: check that they are the ones you asked for.")
	})
}

// stampWords says what the evidence records prove.
func stampWords(r *packverify.Result, trusted bool) []string {
	switch {
	case r.Report.Values == 0:
		return nil
	case r.Report.Stamped == 0:
		return []string{"No value has a time stamp."}
	case trusted:
		return []string{fmt.Sprintf("An authority that you trust has stamped every value, between %s and %s. The evidence is valid until %s; revocation was not checked.",
			cli.FormatTime(r.FirstStamp), cli.FormatTime(r.LastStamp), cli.FormatTime(r.Expires))}
	}
	says := []string{fmt.Sprintf("Evidence records cover %d of %s, and are intact. Their authority is the package's own claim; to trust their times, add --tsa-root FILE.",
		r.Report.Stamped, cli.CountOf(r.Report.Values, "value"))}
	if r.Lapsed > 0 {
		says = append(says, fmt.Sprintf("NOT PROVEN: the time of %s, whose evidence was not renewed before a certificate expired.", cli.CountOf(r.Lapsed, "value")))
	}
	return says
}
