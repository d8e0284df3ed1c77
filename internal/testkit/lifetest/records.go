package lifetest

// These incidents are the jobs of a records manager: mistakes, returning customers, migrations, and a second vault.

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"graven/internal/testkit/lifetest/model"
)

func isReadablePlain(v *model.Version) bool { return v.State == model.Readable && isPlain(v) }

func (s *site) destructionOf(named *model.Version) destruction {
	return destruction{
		name: "dispose --version", codes: []int{0, exitRefused},
		flags: []string{fmt.Sprintf("%s@%d", named.Name, s.model.Number(named)), "--override", "--reason", "a mistake"},
		fate: func(m model.Moment, v *model.Version) model.Fate {
			if v.ID != named.ID {
				return model.Stays
			}
			return m.ByDestruction(v, v.Class == trades.class)
		},
	}
}

// destroyVersions destroys a secret in clear text and a misfiled letter, and tries two other versions. One is in compliance mode.
func (l *life) destroyVersions() {
	s := l.live
	secret, letter, trade := s.draft(done), s.draft(mail), s.draft(trades)
	secret.Text = l.unique("password ") + "."
	s.connect(func(c *session) {
		c.upload(secret)
		c.put(letter)
		c.put(trade)
	})
	for _, v := range []*model.Version{secret, letter, trade, s.anyReadable(isPlain)} {
		if v.State != model.Readable {
			continue
		}
		if s.destroy(s.destructionOf(v)); v.State == model.Erased {
			l.counts["destroyed version"]++
		} else {
			l.counts["refused destruction"]++
		}
	}
}

// reopenAccount writes before a closing, and after it. Only the first may go before the next closing.
func (l *life) reopenAccount() {
	s, person := l.live, l.unique("customer")
	accounts := place{l.unique("accounts") + "/", l.unique("accounts"), true}
	s.setClass(accounts.class, model.Class{Keep: l.short, Encrypt: true, FromEvent: true})
	s.run("retention", "bind", accounts.class, "--prefix", accounts.name, "--subject-segment", "2")
	write := func() {
		l.wait(day) // each gets a data key of its own
		s.connect(func(c *session) {
			c.put(&model.Version{Place: accounts.name, Name: l.unique(accounts.name + person + "/"), Class: accounts.class, Person: person, Text: l.anyText()})
		})
	}
	closeAccount := func() {
		s.run("retention", "event", "--data-subject", person, "--reason", "closed")
		s.model.CloseAccount(person, l.now())
	}
	write()
	closeAccount()
	write()
	l.wait(l.short)
	s.destroy(disposal)
	s.verify()
	closeAccount()
	l.wait(pick(l, day, l.short))
	s.destroy(disposal)
}

// migrate imports old files into a class that counts from their dates. A hold for some dates, in the other spelling of their
// folder, keeps one that has expired, and its package has that one.
func (l *life) migrate() {
	s, encrypts := l.live, l.oneIn(2)
	folder := place{name: l.unique("old") + "/", class: l.unique("migrated")}
	s.setClass(folder.class, model.Class{Keep: l.long, FromOwnDate: true, Encrypt: encrypts, FreeExpired: !encrypts})
	now := l.now().UTC().Truncate(time.Second)
	for i, age := range []time.Duration{100 * day, 60 * day, 30 * day, 10 * day} {
		name := l.path(fmt.Sprint(folder.name, "J", model.Decomposed, "ger/", i))
		l.writeFile(name, large(l.unique("an old file ")))
		l.must(os.Chtimes(name, now.Add(-age), now.Add(-age)))
	}
	s.importFiles(folder, folder.class)
	files := s.model.Where(func(v *model.Version) bool { return v.Place == folder.name && v.Kind == model.File })
	for _, v := range files {
		v.Start = v.Modified
	}
	scope := model.Scope{By: "prefix", Value: folder.name + "J" + model.Composed + "ger/", Since: now.Add(-70 * day), Before: now.Add(-50 * day)}
	s.hold(scope)
	s.destroy(disposal)
	s.compareHandover(scope, files)
}

// compareHandover requires that the package of a hold has exactly those of some files that the hold covers.
func (s *site) compareHandover(scope model.Scope, files []*model.Version) {
	matters := slices.DeleteFunc(s.matters(), func(matter string) bool { return s.model.Holds[matter] != scope })
	dir := s.newPath("handover")
	s.run("export", dir, "--audit-package", "--hold", matters[0])
	s.command("verify", dir, "--vkey", s.vkey).exits(0)
	handed := s.readFiles(filepath.Join(dir, "files"))
	for _, v := range files {
		has := false
		for _, text := range handed {
			has = has || text == v.Text
		}
		if has != scope.Covers(v) {
			s.t.Fatalf("the package of %+v has %v, dated %v: %t", scope, v, v.Modified, has)
		}
		if has {
			s.counts["file handed over by its own date"]++
		}
	}
}

// openBranch gives a person a value in a second vault. A hold and an erasure for all vaults must treat both alike. That vault
// is then removed, because the model of a site has only one.
func (l *life) openBranch() {
	s, branch := l.live, l.unique("branch")
	v := s.newcomer()
	inBranch := func(args ...string) result { return s.try(append(args, "--vault", branch)...) }
	s.run("vault", "create", branch)
	inBranch("retention", "set", "people", "--encrypt").exits(0)
	l.writeFile(l.path("note"), "about "+v.Person)
	inBranch("put", "note", l.path("note"), "--class", "people", "--data-subject", v.Person).exits(0)
	s.release(s.matters()...)

	matter := l.unique("matter")
	s.run("hold", "place", matter, "--data-subject", v.Person, "--reason", "subpoena")
	s.model.Holds[matter] = about(v.Person)
	inBranch("shred", "--data-subject", v.Person).exits(exitRefused)
	s.run("hold", "release", matter, "--reason", "settled", "--vault", "main")
	delete(s.model.Holds, matter)
	s.try("shred", "--data-subject", v.Person, "--all-vaults").exits(exitRefused) // the branch still holds the person
	s.connect(func(c *session) {
		c.compareVersions()
		c.http(http.MethodGet, "/values/"+branch+"/note", "").ok()
	})

	inBranch("hold", "release", matter, "--reason", "settled").exits(0)
	erasesBoth := s.try("shred", "--data-subject", v.Person, "--all-vaults").exits(0, exitRefused).code == 0
	s.observe(erasure(v.Person, false), true)
	if gone := inBranch("get", "note").code == exitNotFound; gone != erasesBoth || gone != (v.State == model.Erased) {
		l.t.Fatalf("the erasure has left %v, and in the second vault the value is gone: %t", v, gone)
	}
	s.run("vault", "close", branch)
	s.run("vault", "remove", branch, "--reason", "the branch has closed")
}
