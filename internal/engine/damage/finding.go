package damage

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
	"graven/internal/storage/journal"
)

// FindingOf returns the finding for an error, which is benign unless the log or the blocks are damaged. racing says that
// another process may be writing. An open block and its artifacts can then seem lost because they were just sealed.
func FindingOf(err error, racing bool) base.Finding {
	d := flaw.Of(err)
	f := base.Finding{Offset: -1, What: strings.TrimPrefix(err.Error(), base.ErrDamaged.Error()+": ")}
	if exact, is := errors.AsType[*block.Damage](err); is {
		d = exact.Flaw()
		f.File, f.Offset, f.What = d.File, d.Offset, exact.Error()
	}
	f.Facts = d.Facts
	if file, is := ledgerFile(d.File); is {
		f.File, f.Offset, f.What = file, d.Offset, withoutPlace(f.What, file, d.Offset)
	}
	f.Benign = !errors.Is(err, base.ErrDamaged) || base.IsDerivedDamage(err) || base.IsTileDamage(err) || mayHaveMoved(err, f.File, racing)
	return f
}

// mayHaveMoved reports whether something is missing that need not have stayed where it was.
func mayHaveMoved(err error, file string, racing bool) bool {
	switch {
	case inLog(file), strings.HasPrefix(file, "blocks/sealed/"):
		return false
	case errors.Is(err, fs.ErrNotExist):
		return racing || file == ""
	case errors.Is(err, block.ErrMissing), errors.Is(err, block.ErrNotFound):
		return racing
	}
	return false
}

func inLog(file string) bool { return strings.HasPrefix(file, "log/") }

var blockFolders = []string{"open", "sealed", "healed", "evicted", "disposed"}

// ledgerFile returns the name that a file of the log or the blocks has in its vault. path may begin with the vault's
// folder, or be a location in an archive. Only its end counts, because users name the folders before that.
func ledgerFile(path string) (name string, is bool) {
	parts := strings.Split(path, "/")
	last := len(parts) - 1
	parts[last], _, _ = strings.Cut(parts[last], "?")
	if _, isLog := journal.ParseName(parts[last]); isLog && last > 0 && parts[last-1] == "log" {
		return "log/" + parts[last], true
	}
	for _, top := range []int{last - 2, last - 3} { // some folders have a further level
		if top >= 0 && parts[top] == "blocks" && slices.Contains(blockFolders, parts[top+1]) {
			return strings.Join(parts[top:], "/"), true
		}
	}
	return "", false
}

// withoutPlace removes a known place from the start of a message, because a finding prints its place itself.
func withoutPlace(message, file string, offset int64) string {
	for _, separator := range []string{",", ":", " at"} {
		message = strings.TrimPrefix(message, fmt.Sprintf("%s%s offset %d", file, separator, offset))
	}
	return strings.TrimLeft(strings.TrimPrefix(message, file), ":, ")
}
