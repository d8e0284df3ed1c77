package retentiontest

import (
	"maps"
	"strings"

	"graven/internal/engine/datakeys"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
)

// Lose runs write, and then removes the files of the keyring that it has added. restore puts them back. The store is
// reopened before and after write.
func (f *Fixture) Lose(write func()) (restore func()) {
	f.T.Helper()
	f.Reopen()
	before := Files(f.T, f.Disk)
	write()
	lost, dir := Files(f.T, f.Disk), fsx.NewDir(f.Disk, fsx.Rules{{Pattern: "**", Verbs: fsx.Replace | fsx.Discard}})
	maps.DeleteFunc(lost, func(name string, _ []byte) bool {
		return before[name] != nil || !strings.Contains(name, datakeys.Folder) || !strings.HasSuffix(name, ".keys")
	})
	for name := range lost {
		f.Must(dir.Discard(name))
	}
	f.Reopen()
	return func() {
		for name, text := range lost {
			f.Must(dir.Replace(name, text))
		}
	}
}

// WriteOff writes off the keys that are lost.
func (f *Fixture) WriteOff() *retention.WriteOffReport {
	f.T.Helper()
	r, err := retentionadmin.New(f.Vault).WriteOff(f.T.Context(), retention.WriteOffRequest{Change: By})
	f.Must(err)
	return r
}
