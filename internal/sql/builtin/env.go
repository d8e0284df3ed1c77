package builtin

import (
	"cmp"
	"context"
	"time"

	"graven/internal/sql/ctype"
	"graven/internal/sql/datetime"
	"graven/internal/sql/types"
)

// Function computes a value.
type Function func(e *Env, args []any) (any, error)

// Env is what functions can ask for besides their arguments.
type Env struct {
	Host
	// Stored says that the expression comes from the catalogue. Its literals are read in UTC and ISO, whatever the
	// session's settings are.
	Stored bool
	// Fixed says that the result is stored, as that of a generated column or an index is. All of the expression is
	// then computed in UTC and ISO.
	Fixed bool
	// EarlierRegexps says that regular expressions choose their matches and groups as in release 0.2.0.
	EarlierRegexps bool
	// Ctype is the rule for letter case and classes of characters. The binder gives each operation that needs one its own Env.
	Ctype ctype.Rule
	// Definition collects what is found in an expression that is about to be stored. It is nil for other expressions.
	Definition *Definition

	regexps regexpCache
}

// Definition is what must be known about an expression before the catalogue stores it.
type Definition struct {
	// Pins are the texts that replace literals whose meaning depends on the session, by their offsets in the statement.
	Pins map[int]string
	// Mutable names the first function or cast that is not immutable. It is empty if there is none.
	Mutable string
}

// Uses notes that the expression calls something that is not immutable.
func (e *Env) Uses(name string) {
	if d := e.Definition; d != nil {
		d.Mutable = cmp.Or(d.Mutable, name)
	}
}

// Style returns the settings for reading and writing values of a type.
func (e *Env) Style(t types.Type) datetime.Style {
	if e.Fixed || !datetime.AffectsOutput(t) {
		return datetime.Style{}
	}
	return e.SessionStyle(t)
}

// Zone returns the time zone.
func (e *Env) Zone() datetime.Zone {
	if e.Fixed {
		return datetime.Zone{}
	}
	return e.SessionZone()
}

// Format writes a value as the client would read it.
func (e *Env) Format(t types.Type, v any) string { return e.Style(t).Format(t, v) }

// FormatRow writes values as the text of a row.
func (e *Env) FormatRow(kinds []types.Type, values []any) string {
	texts, textKinds := make([]any, len(values)), make([]types.Type, len(values))
	for i, v := range values {
		if textKinds[i] = types.Of(types.Text); v != nil {
			texts[i] = e.Format(kinds[i], v)
		}
	}
	return types.FormatRow(textKinds, texts)
}

// Parse reads a value as the client would write it.
func (e *Env) Parse(t types.Type, text string) (any, error) { return e.Style(t).Parse(t, text) }

// Host is the session that a function runs in.
type Host interface {
	// Context ends when the statement is cancelled.
	Context() context.Context
	// Began is the start of the transaction, which now() returns.
	Began() time.Time
	// Started is the start of the statement.
	Started() time.Time
	// SessionZone is the session's time zone.
	SessionZone() datetime.Zone
	// SessionStyle has those of the session's settings that affect the text of a type's values.
	SessionStyle(t types.Type) datetime.Style
	// Now is the wall clock.
	Now() time.Time
	// Random returns a number in [0, 1). It fails where results must be reproducible.
	Random() (float64, error)
	// ReadRandom fills b with random bytes. It fails where Random does.
	ReadRandom(b []byte) error
	// WithNames replaces the numbers in a value of regclass and its like, or in an array of them, by [types.Registered].
	// It returns other values unchanged.
	WithNames(t types.Type, v any) (any, error)
}
