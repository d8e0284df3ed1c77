package lifetest

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"graven/internal/testkit/lifetest/model"
	"graven/internal/testkit/proctest"
)

// backup is a copy of a ledger, with the model at that time.
type backup struct {
	dir   string
	model *model.Vault
}

func (s *site) backUp() *backup {
	b := &backup{s.newPath("backup"), s.model.Clone()}
	s.run(s.backupArgs(b.dir)...)
	return b
}

// backupArgs leaves the keys to the separate key backup.
func (l *life) backupArgs(dir string) []string { return []string{"backup", dir, "--ledger-only"} }

func (l *life) readingKeys(args ...string) []string {
	return append(args, "--recovery-key", l.path("recovery.key"))
}

func (l *life) savingKeys(args ...string) []string {
	return append(args, "--recovery-key", l.path("recovery.pub"))
}

// updateBackups backs up the ledger and the keys. Only damage may prevent that.
func (s *site) updateBackups() {
	s.awaitPublished()
	ledger, keys := s.ask(s.backupArgs(s.ledgerBackup)...), s.onFiles(s.savingKeys("keyring", "backup", s.keyBackup)...)
	if !s.damaged() {
		ledger.exits(0)
		keys.exits(0)
	}
}

// awaitPublished waits until the files of a served store have all acknowledged records.
func (s *site) awaitPublished() {
	if s.server == nil {
		return
	}
	var acknowledged uint64
	s.connect(func(c *session) {
		acknowledged = s.number(c.s3(http.MethodGet, "?max-keys=1", "").ok().header.Get("Graven-Position"))
	})
	proctest.Eventually(s.t, func() error {
		checkpoint, err := os.ReadFile(filepath.Join(s.server.Store, "vaults", "main", "checkpoint"))
		if err != nil {
			return err
		}
		if size := s.number(strings.Split(string(checkpoint), "\n")[1]); size < acknowledged {
			return fmt.Errorf("%d of %d records are published", size, acknowledged)
		}
		return nil
	})
}

// restore recovers the earlier backup with the newest keys, as the manual says for a total loss.
func (l *life) restore(name string) *site {
	l.live.outlastShortPeriods()
	s := l.newSite(name, l.backup.model.Clone())
	restored := s.try(l.readingKeys("restore", l.backup.dir, "--key-backup", l.live.keyBackup)...)
	s.run("adopt", "--new-origin", "--reason", name)
	l.newOrigin = true
	s.readVKey()
	s.run("retention", "confirm-clock", "--reason", name)
	var shredded []*model.Version
	s.connect(func(c *session) { shredded = c.observeLaterShreds() })
	if !s.damaged() {
		restored.exits(0)
	}
	s.compareCheck()
	s.writeOff(shredded)
	s.run("hold", "confirm")
	return s
}

// observeLaterShreds returns the versions that were shredded after the backup, none of which may be back. The restored
// ledger misses one if it still keeps that version, or another that may have shared its data key.
func (s *session) observeLaterShreds() []*model.Version {
	shredded := s.model.Where(func(v *model.Version) bool { return !v.Shredded && s.live.model.Twin(v).Shredded })
	var lost []*model.Version
	for _, v := range shredded {
		state, answer := s.read(v)
		mayMiss := slices.ContainsFunc(shredded, func(o *model.Version) bool { return o.Class == v.Class && o.Person == v.Person && s.moment().Kept(o) })
		mustMiss := v.State == model.Readable && s.moment().Kept(v)
		allowed := map[model.State]bool{model.Erased: !mustMiss, model.Missing: mayMiss, model.WrittenOff: v.State == model.WrittenOff}
		if !allowed[state] {
			s.t.Fatalf("%v was shredded after the backup, and the restore has it as %s: %v", v, state, answer)
		}
		if v.State != model.Erased { // a disposal is on record, and needs no write-off
			lost = append(lost, v)
		}
		v.State, v.Shredded = state, true
		s.counts[string(state)+" in a restore"]++
	}
	for _, v := range s.model.Values() {
		if later := s.live.model.Twin(v); later.Tag != v.Tag || later.Mode != v.Mode || later.Modified != v.Modified {
			v.Tag, v.Mode = "", 0 // the live vault was free to shred these companions
		}
	}
	return lost
}

// newcomer writes about a new person, whom nothing protects yet.
func (s *site) newcomer() *model.Version {
	v := s.draft(profiles)
	v.Person = s.unique("guest")
	v.Name = profiles.name + v.Person + "/1"
	s.connect(func(c *session) { c.put(v) })
	return v
}

// sharedPerson returns someone who has readable values in both the live vault and the backup, and no period.
func (l *life) sharedPerson() string {
	v := l.live.anyReadable(func(v *model.Version) bool {
		return v.Class == profiles.class && v.Person != visitor && l.backup.model.Twin(v) != nil
	})
	if l.oneIn(4) || v == nil {
		v = l.live.newcomer()
		l.backup = l.live.backUp()
		l.live.updateBackups()
	}
	return v.Person
}

// eraseElsewhere erases a person in another copy, while the live vault holds that person.
func (l *life) eraseElsewhere(other *site, person string) {
	l.live.hold(about(person))
	other.release(other.matters()...)
	other.destroy(erasure(person, true))
	other.verify()
}

// mixKeys follows the advice of an erasure report in the wrong copy. Each command may refuse, but none may destroy.
func (l *life) mixKeys(other *site) {
	joined := other.try(l.savingKeys("keyring", "backup", l.live.keyBackup)...).code == 0
	l.live.stopped(func() {
		l.live.try(l.readingKeys("keyring", "restore", l.live.keyBackup)...)
		l.live.try(l.readingKeys("keyring", "restore", other.keyBackup)...)
	})
	if joined { // a copy that has shredded nothing looks like a successor
		l.live.takeOverKeyBackup()
	}
}

func (s *site) takeOverKeyBackup() {
	s.logf("%s: take over %s", s.store, s.keyBackup)
	s.onFiles(s.savingKeys("keyring", "backup", s.keyBackup, "--take-over")...).exits(0)
}

func (l *life) practise() {
	person := l.sharedPerson()
	l.live.destroy(erasure(visitor, true))
	l.live.updateBackups()
	practice := l.restore("practice")
	l.eraseElsewhere(practice, person)
	l.mixKeys(practice)
}

// replaceServer continues from the earlier backup. Then the old server comes back, and knows of no later hold.
func (l *life) replaceServer() {
	person := l.sharedPerson()
	old, next := l.live, l.restore("successor")
	old.keyBackup, next.keyBackup = next.keyBackup, old.keyBackup
	l.live, l.backup = next, next.backUp()
	old.stopped(func() { // a take-over is refused while the owner is in its place
		l.must(os.Rename(old.store, old.store+".away"))
		next.takeOverKeyBackup()
		l.must(os.Rename(old.store+".away", old.store))
	})
	l.eraseElsewhere(old, person)
	l.mixKeys(old)
}

// syncMirror syncs before and after a disposal. A mirror has no keyring, which is no damage.
func (l *life) syncMirror() {
	s := l.live
	l.command("sync", s.store, s.mirror).exits(0)
	l.waitAndDestroy()
	for _, dir := range []string{s.mirror, l.newPath("mirror")} {
		l.logf("graven sync %s %s", s.store, dir)
		l.command("sync", s.store, dir).exits(0)
		mirror := &site{life: l, store: dir, model: s.model.Clone()}
		mirror.model.Versions = s.model.Where(func(v *model.Version) bool { return v.State == model.Erased || !s.model.Classes[v.Class].Encrypt })
		mirror.connect((*session).compareVersions)
		mirror.compareCheck()
	}
}
