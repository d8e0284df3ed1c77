package data

import (
	"fmt"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
)

// whereabouts takes the results of Locate. A version that cannot be located is still listed, as unchecked.
func whereabouts(where retention.Whereabouts, err error) retention.Whereabouts {
	if err != nil {
		return retention.Whereabouts{State: retention.Unchecked, Cause: err.Error()}
	}
	return where
}

// maxGoneNotes is how many versions a listing names on standard error.
const maxGoneNotes = 10

// goneNotes says which versions of a listing have no value any more. It uses standard error, because scripts rely on
// the columns.
type goneNotes struct {
	a             *cli.App
	table         *cli.Table // if the listing has one, its rows mark what is erased
	gone, missing int
	ciphertexts   target.Ciphertexts
}

// add notes a version of record seq, and returns its member for JSON, which is nil if the value is readable.
func (g *goneNotes) add(name string, seq uint64, where retention.Whereabouts) *retention.Whereabouts {
	if where.State == retention.Readable {
		return nil
	}
	if !where.Gone() || g.a.JSON() {
		return &where
	}
	if g.table != nil && where.By != nil {
		return &where
	}
	g.gone++
	if where.By == nil {
		g.missing++
	}
	if g.gone <= maxGoneNotes {
		g.a.Talk("note %s: %sthe value of record %d %s", name, g.source(), seq, fateOf(where))
	}
	return &where
}

// state returns the mark of a version in a table, given the result of add.
func (g *goneNotes) state(where *retention.Whereabouts) string {
	if where == nil {
		return ""
	}
	text := string(where.State)
	if where.By != nil {
		text = strings.TrimPrefix(fateOf(*where), "was ")
	}
	return text + g.a.IfUnverified(" (unverified)")
}

// hashAndState is state for a table with sizes, which also marks what is encrypted. Such a version gets no hash,
// because that of its ciphertext matches no file of the user's.
func (g *goneNotes) hashAndState(w target.View, e ledger.Entry, where *retention.Whereabouts) (hash, state string) {
	encrypted, err := g.ciphertexts.Has(w, e)
	switch {
	case err != nil: // the version is still listed
		state = "possibly encrypted"
	case encrypted:
		state = "encrypted"
	default:
		return e.Value.Hex()[:12] + "…", g.state(where)
	}
	if where != nil {
		state += ", " + g.state(where)
	}
	return "", state
}

// addHidden follows the note of a key's newest version, if S3 has deleted that.
func (g *goneNotes) addHidden(w target.View, e ledger.Entry, where *retention.Whereabouts) {
	if where == nil || !where.Gone() || g.a.JSON() || g.gone > maxGoneNotes {
		return
	}
	if hidden, _ := target.IsHidden(w, e); hidden && e.N > 1 { // the listing does not depend on it
		g.a.Talk("note %s: that version was deleted through S3, so graven get may give an earlier one", g.a.Key(e.Key))
	}
}

// end counts the versions if there were too many to name.
func (g *goneNotes) end() {
	if g.gone > maxGoneNotes && g.table == nil {
		g.a.Talk("note: %s%d of the listed values are erased or written off, and %d missing; -o json names all", g.source(), g.gone-g.missing, g.missing)
	}
}

// source marks a server's claim, which only a read verifies.
func (g *goneNotes) source() string { return g.a.IfUnverified("the server says that ") }

// fateOf ends a sentence about a value that is gone.
func fateOf(where retention.Whereabouts) string {
	switch {
	case where.By == nil:
		return "is missing: " + cli.OneLine(where.Cause)
	case where.By.Unrecorded:
		return "was erased by a record that this ledger lacks"
	case where.State == retention.WrittenOff:
		return fmt.Sprintf("was written off by record %d", where.By.Seq)
	}
	return fmt.Sprintf("was erased by record %d", where.By.Seq)
}
