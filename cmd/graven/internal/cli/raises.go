package cli

import (
	"slices"
	"sync"
)

// raises are the notices that a vault now needs a later release.
type raises struct {
	mu      sync.Mutex
	notices []string // guarded by mu
}

// NoteRaise keeps such a notice, unless it is empty, for the end of the command. It is safe for concurrent use.
func (a *App) NoteRaise(notice string) {
	a.raises.mu.Lock()
	defer a.raises.mu.Unlock()
	if notice != "" && !slices.Contains(a.raises.notices, notice) {
		a.raises.notices = append(a.raises.notices, notice)
	}
}

func (a *App) printRaises() {
	a.raises.mu.Lock()
	defer a.raises.mu.Unlock()
	for _, notice := range a.raises.notices {
		a.Talk("note: %s", OneLine(notice))
	}
}
