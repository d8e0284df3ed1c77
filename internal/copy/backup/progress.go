package backup

import (
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
)

// backupMeter reports the progress of a backup. Sealed blocks that the earlier backup has are not
// read again, so they are not in the total. The log is read twice: to plan, and to copy.
type backupMeter struct {
	base.Meter
	earlier *Manifest       // nil: there is none
	scan    *base.MeterPass // the first pass over the log
	resumed bool            // as in the plan
}

// newBackupMeter takes its total from the files on disk, until the plan gives the exact one.
func newBackupMeter(s Store, name string, earlier *Manifest, o Options) *backupMeter {
	m := &backupMeter{Meter: base.Meter{Tell: o.Progress}, earlier: earlier}
	if o.Progress == nil {
		return m
	}
	var info vaultdir.VaultInfo
	if earlier == nil {
		info = s.Describe(name)
	} else { // few blocks are new, and their size is not worth a look at all
		info.LogBytes = vaultdir.SizeBelow(s.VaultDir(name), "log")
	}
	m.Total = info.LogBytes + info.BlockBytes
	m.scan = m.Pass(info.LogBytes/2, info.LogBytes)
	return m
}

// planned sets the exact total.
func (m *backupMeter) planned(p *backupPlan) {
	m.Total, m.resumed = m.Done, p.resumed
	for i := range p.files {
		m.Total += m.share(&p.files[i])
	}
}

func (m *backupMeter) share(f *planned) int64 {
	if had, listed := m.earlier.File(f.Name); listed && m.resumed && isAppended(f.Name) {
		return f.Size - had.Size
	}
	if strings.HasPrefix(f.Name, "log/") {
		return f.Size - f.Size/2
	}
	if _, had := m.earlier.File(f.Name); had && strings.HasPrefix(f.Name, "blocks/sealed/") {
		return 0
	}
	return f.Size
}

// file begins the pass that copies f.
func (m *backupMeter) file(f *planned) *base.MeterPass {
	f.pass = m.Pass(m.share(f), f.Size)
	return f.pass
}
