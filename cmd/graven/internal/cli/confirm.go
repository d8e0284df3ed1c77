package cli

import (
	"context"
	"fmt"
	"strings"

	"golang.org/x/term"
)

// CanAsk reports whether a person sees standard error, and can answer on standard input.
func (a *App) CanAsk() bool { return onTerminal(a.In) && onTerminal(a.Err) }

// onTerminal is [IsTerminal] that also accepts a terminal without colours.
func onTerminal(stream any) bool {
	f, ok := stream.(interface{ Fd() uintptr })
	return ok && term.IsTerminal(int(f.Fd()))
}

// Confirm asks a question, and reports whether the answer is yes. Call it only if [App.CanAsk].
func (a *App) Confirm(ctx context.Context, question string) (bool, error) {
	fmt.Fprintf(a.Err, "%s [y/N] ", question)
	answers := make(chan string, 1)
	go func() { // a read of a terminal returns one line, and cannot be interrupted
		line := make([]byte, 4096)
		n, _ := a.In.Read(line) // the end of the input means no
		answers <- strings.ToLower(strings.TrimSpace(string(line[:n])))
	}()
	select {
	case answer := <-answers:
		return answer == "y" || answer == "yes", nil
	case <-ctx.Done():
		return false, ctx.Err()
	}
}
