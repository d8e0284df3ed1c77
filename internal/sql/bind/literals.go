package bind

import (
	"graven/internal/sql/builtin"
	"graven/internal/sql/datetime"
	"graven/internal/sql/types"
)

// ReadStored makes the binder read text from the catalogue, until the returned function is called. With fixed, the
// expression is also computed in UTC and ISO, which is required where its result is stored.
func (b *Binder) ReadStored(fixed bool) (restore func()) {
	old := b.Env
	b.Env = &builtin.Env{Host: old.Host, Stored: true, Fixed: fixed}
	return func() { b.Env = old }
}

// literal reads the text of a quoted literal as a value of a type. at is its offset in the statement.
func (b *Binder) literal(t types.Type, text string, at int) (any, error) {
	switch {
	case !datetime.AffectsInput(t):
		return types.Parse(t, text)
	case b.Env.Stored:
		v, err := datetime.Style{}.Parse(t, text)
		if err != nil { // release 0.1.0 accepted a few more spellings
			if old, oldErr := types.Parse(t, text); oldErr == nil {
				return old, nil
			}
		}
		return v, err
	}
	v, err := b.Env.Parse(t, text)
	if d := b.Env.Definition; d != nil && err == nil {
		if t.Kind != types.IntervalKind { // the precision of the column may change later
			t = t.Plain()
		}
		exact, _ := b.Env.Parse(t, text)
		pin := datetime.Pin(t, exact)
		for _, parse := range []func(types.Type, string) (any, error){types.Parse, datetime.Style{}.Parse} {
			if same, err := parse(t, text); err != nil || datetime.Pin(t, same) != pin {
				d.Pins[at] = pin
			}
		}
	}
	return v, err
}
