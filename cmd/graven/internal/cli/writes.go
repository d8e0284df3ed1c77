package cli

// This file has what all writing commands share: the reason for a write, and its warnings.

import (
	"fmt"
	"slices"
	"sync"

	"github.com/spf13/cobra"

	"graven/internal/format/notice"
	"graven/internal/format/record"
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
func (a *App) Warn(texts ...string) { a.WarnOf(notice.Plain(texts)...) }

// WarnOf is [App.Warn] for warnings that may suggest commands.
func (a *App) WarnOf(warnings ...notice.Notice) {
	w := &a.root().warnings
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, warning := range warnings {
		if len(w.printed) > maxWarnings || slices.Contains(w.printed, warning.Text) {
			continue
		}
		if len(w.printed) == maxWarnings {
			warning = notice.Sprintf(`further warnings are not shown; "%s" lists what is unprotected`, notice.Run("graven retention coverage"))
		}
		w.printed = append(w.printed, warning.Text)
		a.Talk("warning: %s", warning.Map(a.Line))
	}
}

// Warned returns what [App.Warn] has printed.
func (a *App) Warned() []string {
	w := &a.root().warnings
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.printed)
}
