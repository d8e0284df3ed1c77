package lifetest

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"graven/internal/client"
	"graven/internal/format/record/retention"
	"graven/internal/testkit/lifetest/model"
)

// verify makes the assertions that hold after every step.
func (s *site) verify() {
	s.counts["verified state"]++
	s.connect(func(c *session) {
		c.compareVersions()
		c.compareObjects()
		c.compareQueries()
		c.compareShow()
		c.compareIndexes()
	})
	s.compareCheck()
	s.updateBackups()
	s.compareDrill(s.keyBackup, s.model.Any(func(v *model.Version) bool { return v.State == model.Missing && !v.Saved }))
	s.comparePackage()
	if !s.damaged() {
		s.compareExport()
	}
}

func (s *site) damaged() bool { return len(s.model.In(model.Missing)) > 0 }

func (s *session) compareVersions() {
	for _, v := range s.model.Values() {
		if state, answer := s.read(v); state != v.State {
			s.t.Fatalf("%v reads as %s: %v", v, state, answer)
		}
	}
}

// compareObjects reads each object through S3, with its metadata and its tag.
func (s *session) compareObjects() {
	for _, v := range s.model.In(model.Readable) {
		if v.Kind != model.Object || !v.Hidden.IsZero() {
			continue
		}
		target := s.targetOf(v)
		if s.isCurrent(v) {
			target = v.Name
		}
		got := s.s3(http.MethodGet, target, "").ok()
		lacksMeta := v.Meta != "" && got.header.Get("X-Amz-Meta-Name") != v.Meta
		if got.body != v.Text || lacksMeta {
			s.t.Fatalf("S3 gives other bytes or metadata for %v: %v, %v", v, got.header, got)
		}
		if v.Tag == "" {
			continue
		}
		if got := s.s3(http.MethodGet, s.targetOf(v)+"&tagging", ""); !strings.Contains(got.body, ">"+v.Tag+"<") {
			s.t.Fatalf("%v has lost its tag: %v", v, got)
		}
	}
}

func (s *session) compareQueries() {
	for _, p := range tables {
		s.compareQuery(p, "SELECT note FROM "+p.name)
	}
	for _, p := range streams {
		s.compareQuery(p, "SELECT line FROM graven.events WHERE stream = '"+p.name+"'")
	}
}

// compareQuery requires the current rows or the events of a place. A query that meets a missing one must fail.
func (s *session) compareQuery(p place, query string) {
	var want []string
	for _, v := range s.model.Where(func(v *model.Version) bool { return v.Place == p.name && s.isCurrent(v) }) {
		if v.State == model.Missing {
			if got, err := s.query(query); err == nil {
				s.t.Fatalf("%s succeeds without %v: %v", query, v, got)
			}
			return
		}
		if v.State == model.Readable {
			want = append(want, strings.Fields(v.Text)...)
		}
	}
	slices.Sort(want)
	if got := slices.Sorted(slices.Values(s.sql(query))); !slices.Equal(got, want) {
		s.t.Fatalf("%s gives %q, expected %q", query, got, want)
	}
}

func (s *session) client() *client.Client {
	c, err := client.New(client.Options{URL: s.api.url, HTTP: s.api.client, Vault: "main", VKey: s.vkey, Token: Token, State: client.NoState})
	s.must(err)
	return c
}

// compareShow requires that "retention show" knows where each version of a key is, and whether it is kept.
func (s *session) compareShow() {
	c := s.client()
	defer c.Close()
	s.outlastShortPeriods()
	histories := map[string][]retention.Version{}
	for _, v := range s.model.Where(func(v *model.Version) bool { return v.Kind != model.Row }) {
		if histories[v.Name] == nil {
			var err error
			histories[v.Name], err = c.Retention().Show(s.ctx, []byte(v.Name))
			s.must(err)
		}
		if !slices.ContainsFunc(histories[v.Name], func(shown retention.Version) bool { return s.describes(shown, v) }) {
			s.t.Fatalf("%v is kept: %t, but retention show has %+v", v, s.moment().Kept(v), histories[v.Name])
		}
	}
}

func (s *site) describes(shown retention.Version, v *model.Version) bool {
	if shown.Seq != v.Seq || shown.Class != v.Class || string(shown.State) != string(v.State) {
		return false
	}
	predictable := v.State == model.Readable && v.Kind != model.Metadata && !s.clockWrong
	return !predictable || shown.Kept == s.moment().Kept(v)
}

func (s *site) compareCheck() {
	if s.damaged() {
		s.ask("check").exits(exitDamage)
		s.counts["failed check"]++
		return
	}
	s.ask("check").exits(0)
}

// compareDrill tests the ledger's backup with a key backup.
func (s *site) compareDrill(keys string, incomplete bool) {
	drill := s.command(s.readingKeys("restore", s.ledgerBackup, "--key-backup", keys, "--drill", "--drill-dir", s.path("drills"))...)
	if incomplete {
		drill.exits(exitDamage)
		s.counts["failed drill"]++
		return
	}
	drill.exits(0)
}

// comparePackage requires a package that verifies and has exactly the readable values. A damaged vault must give none.
func (s *site) comparePackage() {
	dir := s.newPath("package")
	exported := s.ask("export", dir, "--audit-package")
	if s.damaged() {
		exported.exits(exitDamage, exitRefused)
		return
	}
	exported.exits(0)
	s.command("verify", dir, "--vkey", s.vkey).exits(0)
	type entry struct {
		Record    uint64
		Op        int
		Key, File string
	}
	text, err := os.ReadFile(filepath.Join(dir, "trail.jsonl"))
	s.must(err)
	trail := decode[entry](s.life, string(text))
	for _, v := range s.model.Values() {
		i := slices.IndexFunc(trail, func(e entry) bool {
			sameRow := v.Kind == model.Row && e.Op == v.Op
			return e.Record == v.Seq && (sameRow || e.Key == v.Name)
		})
		if i < 0 || (trail[i].File != "") != (v.State == model.Readable) {
			s.t.Fatalf("the audit package is wrong about %v", v)
		}
	}
	s.must(os.RemoveAll(dir))
}
