package lifetest

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/sql"
	"graven/internal/testkit/lifetest/model"
	"graven/internal/testkit/vaulttest"
)

var people = []string{"ann", "bob", "cy"}

// visitor has one batch without a period, which every backup has. So a restore can meet a later erasure that nothing forbids.
const visitor = "dee"

// place is a prefix, a table or a stream.
type place struct {
	name, class string
	personal    bool // each value is about a person
}

// The places. Those without a class get the open class of books from each write.
var (
	done     = place{"done/", "main", false}
	inbox    = place{"inbox/", "inbox", false}
	books    = place{"books/", "", false}
	profiles = place{"people/", "people", true}
	mail     = place{"mail/", "short", true}
	trades   = place{"trades/", "long", true}

	papers = place{"papers/", "short", false}
	docs   = place{"docs/", "main", false}
	scans  = place{"scans/", "", false}

	tables  = []place{{"orders", "short", true}, {"patients", "people", true}}
	streams = []place{{"logins", "short", true}, visits, clicks}
	visits  = place{"visits", "people", true}
	clicks  = place{"clicks", "short", true} // its batches are compressed
)

// found creates the live site with its classes and bindings.
func (l *life) found() {
	s := l.newSite("live", model.New())
	l.live = s
	s.createStore()
	s.readVKey()
	l.must(os.Mkdir(l.path("drills"), 0o700))
	l.writeFile(l.path("recovery.pub"), l.command("keygen", "--type", "recovery", "--out", l.path("recovery.key")).exits(0).out)
	s.setClass("main", model.Class{Prune: l.short})
	s.setClass("inbox", model.Class{Prune: l.short})
	s.setClass("people", model.Class{Prune: l.short, Encrypt: true})
	s.setClass("short", model.Class{Keep: l.short, Encrypt: true})
	s.setClass("long", model.Class{Keep: l.long, Encrypt: true}, "--mode", "compliance")
	s.setClass(l.unique("books"), model.Class{Keep: l.short})
	s.connect(func(c *session) {
		c.put(c.draft(place{profiles.name, "main", true})) // a person's version from before the binding
		c.bind()
	})
	for _, p := range streams {
		s.run("events", "set", p.name, "--class", p.class, "--subject-field", "person", fmt.Sprint("--compress=", p == clicks))
	}
	s.connect(func(c *session) {
		c.addBatch(clicks, people[0], 40) // so that every life destroys a compressed batch
		c.addBatch(visits, visitor, 1)
	})
	if l.Serve != nil {
		s.server = l.Serve(s.store)
	}
}

// createStore makes blocks so small that a few values fill one, and runs so short that the indexes have files. No command
// can do that.
func (s *site) createStore() {
	h, err := local.Host(s.store)
	s.must(err)
	small := func(g *record.Genesis) {
		g.BlockBytes, g.ValueLimit, g.ChunkSize = 4*model.SmallValue, model.SmallValue, model.SmallValue
		g.RunRecords = 64
	}
	store, err := vaulttest.Create(s.ctx, base.Host{Disk: h.Disk, Now: s.now, Rand: h.Rand}, base.CreateOptions{Genesis: small}, base.Options{})
	s.must(err)
	s.must(errors.Join(store.Close(), h.Close()))
}

func (s *session) bind() {
	v, err := s.opened.Vault(s.ctx, "main")
	s.must(err)
	bind := func(b retention.Binding) {
		_, _, err := sql.Bind(s.ctx, v, b, retention.Change{})
		s.must(err)
	}
	for _, p := range []place{inbox, papers} {
		bind(retention.Binding{Class: p.class, Scope: retention.Scope{Kind: retention.OfPrefix, Value: p.name}})
	}
	for _, p := range []place{profiles, mail, trades} {
		bind(retention.Binding{Class: p.class, Scope: retention.Scope{Kind: retention.OfPrefix, Value: p.name}, SubjectSegment: 2})
	}
	for _, p := range tables {
		bind(retention.Binding{Class: p.class, Scope: retention.Scope{Kind: retention.OfTable, Value: p.name}, SubjectColumn: "person"})
		s.sql("CREATE TABLE " + p.name + " (id int PRIMARY KEY, person text NOT NULL, note text)")
	}
}

func (s *site) setClass(name string, c model.Class, flags ...string) {
	if c.Keep > 0 {
		flags = append(flags, "--keep", fmt.Sprintf("%.0fs", c.Keep.Seconds()))
	}
	if c.Prune > 0 {
		flags = append(flags, "--prune-after", fmt.Sprintf("%.0fs", c.Prune.Seconds()))
	}
	if c.Encrypt {
		flags = append(flags, "--encrypt")
	}
	if c.Closed {
		flags = append(flags, "--close")
	}
	if c.FromEvent {
		flags = append(flags, "--from-event")
	}
	if c.FromOwnDate {
		flags = append(flags, "--from-own-date")
	}
	if c.FreeExpired {
		flags = append(flags, "--free-expired")
	}
	s.run(append([]string{"retention", "set", name}, flags...)...)
	s.model.Classes[name] = c
}

// openBooks returns the one class of books that is not closed.
func (s *site) openBooks() string {
	for name, c := range s.model.Classes {
		if strings.HasPrefix(name, "books") && !c.Closed {
			return name
		}
	}
	return ""
}
