package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"graven"
	"graven/merkle"
)

func (a *app) checkCommand() *cobra.Command {
	var quick, resume bool
	cmd := &cobra.Command{
		Use:   "check [--quick] [--resume]",
		Short: "Read the entire vault and list any damage",
		Long: "Read the entire vault and check its parts against each other: log lines, tiles, commits, artifacts,\n" +
			"blocks, the state after every commit, the checkpoint, and the index and state on disk. All damage is\n" +
			"listed with its file and offset.\n\n" +
			"Tiles, the checkpoint, the verifier keys, the copies of documents, the index and the state are\n" +
			"derived from the log and blocks. If they are damaged and no other process has locked the store, they\n" +
			"are rebuilt and listed as such. \"graven rebuild\" also rebuilds the other derived files, and an\n" +
			"undamaged index and state.\n\n" +
			"Read-only commands work while a check runs. Commands that write wait for --lock-wait and then exit\n" +
			"with 5, so give them a longer --lock-wait if you run checks on a schedule. If another process is\n" +
			"already writing, the check blocks nobody and rebuilds nothing.\n\n" +
			"The exit code is 0 if everything is intact or was rebuilt, and 1 if damage remains. See\n" +
			"\"graven --help\" for the other codes.",
		Args: args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			// With the lock a check can recover and mend; without it, it only looks.
			s, err := a.open(cmd.Context(), false)
			if errors.Is(err, graven.ErrLocked) || err != nil && code(err) == exitDenied {
				a.talk("the store cannot be opened for writing (%v): checking the published data only, and rebuilding nothing", err)
				s, err = a.open(cmd.Context(), true)
			}
			if err != nil {
				return err
			}
			defer func() { err = errors.Join(err, s.Close()) }()
			return a.check(cmd.Context(), s, graven.CheckOptions{Quick: quick, Resume: resume})
		},
	}
	cmd.Flags().BoolVar(&quick, "quick", false, "skip the contents of values")
	cmd.Flags().BoolVar(&resume, "resume", false, "resume an interrupted check, skipping the sealed blocks that it already verified")
	return cmd
}

// finding is one line of a check's JSON.
type finding struct {
	File   string `json:"file,omitempty"`
	Offset *int64 `json:"offset,omitempty"`
	What   string `json:"what"`
	Mended bool   `json:"mended"`
}

func (a *app) check(ctx context.Context, s *graven.Store, o graven.CheckOptions) error {
	p := a.newProgress("checked")
	o.Progress = func(done, total int64) { p.show(0, done, total) }
	r, err := s.Check(ctx, a.conf.Vault, o)
	p.end()
	if err != nil {
		return err
	}
	for _, note := range r.Notes {
		a.talk("note: %s", oneLine(note))
	}
	if !r.Damaged() {
		if err := a.checkReads(ctx, s, r); err != nil {
			return err
		}
	}
	found := findingsJSON(r.Findings)
	out := map[string]any{
		"vault": r.Vault, "size": r.Size, "records": r.Records, "blocks": r.Blocks,
		"artifacts": r.Artifacts, "tiles": r.Tiles, "bytes": r.Bytes, "findings": found, "ok": !r.Damaged(),
	}
	root := "no root, because the log cannot be read"
	if r.Root != (merkle.Hash{}) {
		out["root"] = r.Root.String()
		root = "root " + r.Root.String()
	}
	if err := a.print(out, func(w io.Writer) {
		for _, f := range r.Findings {
			fmt.Fprintln(w, oneLine(f.String()))
		}
		verdict := "ok"
		if r.Damaged() {
			verdict = "DAMAGED"
		}
		fmt.Fprintf(w, "%s: %d records, %d artifacts in %d blocks, %d tiles, %s read; %s\n",
			verdict, r.Size, r.Artifacts, r.Blocks, r.Tiles, formatBytes(r.Bytes), root)
	}); err != nil {
		return err
	}
	if r.Damaged() {
		return &advisedError{fmt.Errorf("vault %q: %w: %s", r.Vault, errDamage, countOf(len(r.Findings), "finding")), checkAdvice(r.Findings, o.Rebuild)}
	}
	return nil
}

// checkAdvice says what to do about findings: log and blocks come back from a copy only,
// most else is made again. What is said of wal/ and of keys has its own advice in it.
func checkAdvice(findings []graven.Finding, rebuilt bool) string {
	derived := false
	for _, f := range findings {
		folder, _, _ := strings.Cut(f.File, "/")
		switch {
		case f.Mended:
		case folder == "log" || folder == "blocks" || folder == "": // "": what they give together
			return repairHint
		case folder != "wal" && folder != "meta":
			derived = true
		}
	}
	if derived && !rebuilt {
		return "The log and blocks are intact. Rebuild the damaged files with: graven rebuild"
	}
	return ""
}
