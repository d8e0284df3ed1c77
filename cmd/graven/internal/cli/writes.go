package cli

// This file has what all writing commands share: the reason for a write, and its warnings.

import (
	"fmt"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"graven/record"
)

// WriteReasonFlag adds --reason to a command that writes data.
func WriteReasonFlag(cmd *cobra.Command, reason *string) {
	cmd.Flags().Var((*writeReason)(reason), "reason", "why the write is made; history, log and show print it")
}

type writeReason string

func (r *writeReason) String() string { return string(*r) }
func (r *writeReason) Type() string   { return "string" }

func (r *writeReason) Set(text string) error {
	if record.CheckReason(text) != nil {
		return fmt.Errorf("1 to %d bytes of UTF-8 that are not blank", record.MaxReason)
	}
	*r = writeReason(text)
	return nil
}

// maxWarnings bounds those of one run, which may commit thousands of transactions.
const maxWarnings = 10

type warnings struct {
	mu      sync.Mutex
	printed []string
}

// Warn prints the warnings of a write on standard error, unless this run has printed them already. It is safe for
// concurrent use.
func (a *App) Warn(texts ...string) {
	w := &a.root().warnings
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, text := range texts {
		if len(w.printed) > maxWarnings || slices.Contains(w.printed, text) {
			continue
		}
		if len(w.printed) == maxWarnings {
			text = `further warnings are not shown; "graven retention coverage" lists what is unprotected`
		}
		w.printed = append(w.printed, text)
		a.Talk("warning: %s", a.Line(text))
	}
}

// Warned returns what [App.Warn] has printed.
func (a *App) Warned() []string {
	w := &a.root().warnings
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.printed)
}
