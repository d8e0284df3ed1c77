package graven

import "strings"

// backupMeter reports the progress of a backup. Sealed blocks that the earlier backup has are not
// read again, so they are not in the total. The log is read twice: to plan, and to copy.
type backupMeter struct {
	meter
	earlier *manifest  // nil: there is none
	scan    *meterPass // the first pass over the log
}

// newBackupMeter takes its total from the files on disk, until the plan gives the exact one.
func (s *Store) newBackupMeter(name string, earlier *manifest, o BackupOptions) *backupMeter {
	m := &backupMeter{meter: meter{tell: o.Progress}, earlier: earlier}
	if o.Progress == nil {
		return m
	}
	info := s.Describe(name)
	if earlier != nil {
		info.BlockBytes = max(0, info.BlockBytes-earlier.info().SealedBytes)
	}
	m.total = info.LogBytes + info.BlockBytes
	m.scan = m.pass(info.LogBytes/2, info.LogBytes)
	return m
}

// planned sets the exact total.
func (m *backupMeter) planned(p *backupPlan) {
	m.total = m.done
	for i := range p.files {
		m.total += m.share(&p.files[i])
	}
}

func (m *backupMeter) share(f *planned) int64 {
	if strings.HasPrefix(f.name, "log/") {
		return f.size - f.size/2
	}
	if _, had := m.earlier.file(f.name); had && strings.HasPrefix(f.name, "blocks/sealed/") {
		return 0
	}
	return f.size
}

// file begins the pass that copies f.
func (m *backupMeter) file(f *planned) *meterPass {
	f.pass = m.pass(m.share(f), f.size)
	return f.pass
}
