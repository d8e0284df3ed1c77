package lifetest

import (
	"maps"
	"slices"
	"time"

	"graven/internal/testkit/lifetest/model"
)

// State is an intact vault between two steps of a life. It is valid until [Options.Observe] returns.
type State struct {
	Store, VKey string
	// Keys has one key for each state in which the model has a key's newest value, such as readable or erased.
	Keys []string
	// Selections are flags of graven export that select a part of the vault for an audit package.
	Selections [][]string
	// Run runs a command that must succeed and write nothing to the vault, by the life's clock.
	Run func(args ...string)
}

func (l *life) observe() {
	s := l.live
	if l.Observe == nil || s.damaged() {
		return
	}
	keyIn := map[model.State]string{}
	for _, v := range s.model.Where(func(v *model.Version) bool { return v.Kind != model.Row && s.isCurrent(v) }) {
		keyIn[v.State] = v.Name
	}
	l.Observe(State{
		Store: s.store, VKey: s.vkey, Keys: slices.Sorted(maps.Values(keyIn)), Selections: s.selections(),
		Run: func(args ...string) { s.ask(args...).exits(0) },
	})
}

func (s *site) selections() [][]string {
	selections := [][]string{{"--since", s.now().Add(-s.short).UTC().Format(time.RFC3339)}}
	for _, p := range []place{done, inbox, profiles, mail, docs} {
		selections = append(selections, []string{"--prefix", p.name})
	}
	for _, p := range tables {
		selections = append(selections, []string{"--table", p.name})
	}
	for _, matter := range slices.Sorted(maps.Keys(s.model.Holds)) {
		selections = append(selections, []string{"--hold", matter})
	}
	return selections
}
