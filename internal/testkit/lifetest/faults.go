package lifetest

import (
	"errors"
	"os"
	"path"
	"time"

	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/machine"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/testkit/lifetest/model"
	"graven/internal/testkit/vaulttest"
)

// cutPower runs a destroying command on a simulated disk, and continues from what a power cut leaves of that.
func (l *life) cutPower() {
	s, d, disk := l.live, l.anyDestruction(), fsx.NewMem()
	s.write()
	l.wait(l.short)
	s.withDisk(func(files fsx.Disk) { l.copyDisk(files, disk, ".") })
	disk.Record()
	host := machine.Of(l.ctx)
	host.Disks = map[string]fsx.Disk{s.store: disk}
	s.try(d.args()...).exits(d.codes...)
	host.Disks = nil

	cut := l.anyCrashState(disk)
	l.logf("cut the power after %d of %d operations: %s", cut.Prefix, len(disk.Ops()), cut.Desc)
	l.must(errors.Join(os.RemoveAll(s.store), os.Mkdir(s.store, 0o700)))
	s.withDisk(func(files fsx.Disk) { l.copyDisk(cut.Disk, files, ".") })
	l.clock.Reboot()
	s.run("retention", "confirm-clock", "--reason", "rebooted")
	s.observe(d, false)
	s.verify()
	s.destroy(d)
}

func (l *life) anyCrashState(disk *fsx.Mem) (cut *fsx.CrashState) {
	const choices = 4
	o := fsx.CrashOptions{MaxPerPrefix: choices, Seed: l.Seed, From: int(l.random.Float64() * float64(len(disk.Ops())))}
	skip := l.random.IntN(choices)
	for cut = range disk.CrashStates(o) {
		if skip == 0 {
			break
		}
		skip--
	}
	return cut
}

func (s *site) withDisk(do func(fsx.Disk)) {
	disk, err := osfs.Open(s.store)
	s.must(err)
	do(disk)
	s.must(disk.Close())
}

func (l *life) copyDisk(from, to fsx.Disk, folder string) {
	entries, err := from.ReadDir(folder)
	l.must(err)
	for _, e := range entries {
		name := path.Join(folder, e.Name)
		if e.Dir {
			l.must(to.Mkdir(name, true))
			l.copyDisk(from, to, name)
		} else {
			vaulttest.WritePlain(l.t, to, name, vaulttest.ReadAll(from, name), true)
		}
	}
}

func (l *life) killServers() {
	s := l.live
	s.destroy(erasure(pick(l, people...), true))
	s.destroy(disposal)
	l.logf("kill and start the servers")
	l.must(s.server.Kill())
	s.server = l.Serve(s.store)
}

func (l *life) setClock(wrong time.Duration) {
	l.logf("the clock is wrong by %v", wrong)
	l.clock.SetWrong(wrong)
	l.clockWrong = wrong != 0
}

// jumpAhead destroys under a clock by which every period has ended. The true time then catches up with the records.
func (l *life) jumpAhead() {
	s, jump := l.live, l.long+day
	s.write()
	if l.oneIn(2) {
		l.logf("reboot")
		l.clock.Reboot()
	}
	l.setClock(jump)
	s.destroy(disposal)
	s.destroy(erasure(pick(l, people...), true))
	l.wait(jump)
	l.setClock(0)
	s.run("retention", "confirm-clock", "--reason", "corrected")
}

// jumpBack writes under a slow clock, whose correction must not end the new periods.
func (l *life) jumpBack() {
	s := l.live
	l.wait(2 * l.short)
	l.setClock(-2 * l.short)
	s.write()
	l.setClock(0)
	s.run("retention", "confirm-clock", "--reason", "corrected")
	s.destroy(disposal)
}

// keptByWrongClock reports whether a rule that has ended still holds by the host's clock.
func (s *site) keptByWrongClock(v *model.Version) bool {
	return s.clockWrong && model.Moment{Vault: s.model, Now: s.clock.Now()}.Kept(v)
}
