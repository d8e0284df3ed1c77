package upgrade_test

import (
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"

	"graven/internal/format/record"
	"graven/internal/testkit/tally"
)

// TestFeaturesInAMixedCluster stores each feature through an upgraded node, while another node still runs the
// floor. Some features change a cluster permanently, so each kind of leader has its own.
func TestFeaturesInAMixedCluster(t *testing.T) {
	tally.FromRelease(t)
	env := startServices(t)
	for _, leader := range []string{"old", "new"} {
		t.Run(leader+"-leader", func(t *testing.T) {
			t.Parallel()
			c := newCluster(t, floor, env...)
			for _, n := range c.nodes[:2] {
				must(t, n.process.Stop())
				c.start(t, current, n)
			}
			m := mixed{cluster: c, entry: c.nodes[0], leader: c.nodes[1], old: c.nodes[2]}
			if leader == "old" {
				m.leader = m.old
			}
			eachScenario(t, func(t *testing.T, name string, sc scenario) {
				if sc.noCluster != "" {
					t.Skip(sc.noCluster)
				}
				own := []string{"ARCHIVE=s3://main/" + leader + "/" + nameOf(name), "TICKETS=" + c.shell.path("tickets")}
				m.test(newShell(t, nameOf(name), append(own, env...)...), name, sc)
			})
			c.stopAndCheck(t, floor)
		})
	}
}

// mixed is a cluster in the middle of an upgrade.
type mixed struct {
	*cluster
	entry       *node // is upgraded, and gets the commands
	leader, old *node
}

func (m mixed) test(s shell, name string, sc scenario) {
	t := s.t
	m.makeLeader(t, m.leader)
	var err error
	if sc.imported {
		s.run(newStoreInC + "\n" + sc.prepare + "\n" + sc.store)
		err = m.importVault(s)
	} else {
		s.at(m.entry).run("vault create $VAULT >vkey\nput plain one --vkey @vkey")
		_, err = m.entry.sql(s.vault, `ALTER DATABASE "`+s.vault+`" SET lc_ctype = 'C'; `+createNotes+"; INSERT INTO notes VALUES ('early')")
		must(t, err)
		s.at(m.entry).run(sc.prepare)
		_, err = s.at(m.entry).try(sc.store)
	}

	switch refused := err != nil; {
	case !isGated(name) || sc.fallsBack:
		must(t, err)
		s.at(m.entry).run(sc.use)
	case !refused:
		t.Errorf("%s was stored while a node runs %s", name, m.old.release)
	case !regexp.MustCompile(m.old.name + ".* a release without .*upgrade").MatchString(err.Error()):
		t.Errorf("the refusal does not say to upgrade the old node: %v", err)
	}

	m.old.process.Await(t, m.old.ready)
	if sc.imported && err != nil {
		must(t, m.old.put("main", "later", "a value")) // the cluster does not have the scenario's vault
		return
	}
	must(t, m.old.hasValue(s.vault, "plain", "first value"))
	must(t, m.old.hasRows(s.vault, "early"))
	if name == record.FeatureClosed && err == nil {
		return
	}
	for _, pair := range [][2]*node{{m.old, m.entry}, {m.entry, m.old}} {
		writer, reader := pair[0], pair[1]
		must(t, writer.put(s.vault, writer.name, "a value"))
		_, err = writer.sql(s.vault, "INSERT INTO notes VALUES ('"+writer.name+"')")
		must(t, err)
		must(t, reader.hasValue(s.vault, writer.name, "a value"))
		must(t, reader.hasRows(s.vault, writer.name))
	}
}

// importVault moves the shell's vault into the store of a node. If the node refuses to share it, the vault is moved
// back, and the error has the line of the node's log.
func (m mixed) importVault(s shell) (refusal error) {
	t := s.t
	outside, inside := s.path("store/vaults/"+s.vault), m.shell.path(m.entry.name+"/vaults/"+s.vault)
	move := func(from, to string) {
		must(t, m.entry.process.Stop())
		must(t, os.Rename(from, to))
		m.launch(current, m.entry) // it is not ready until the import has ended
	}
	s.run("key >vkey")
	move(outside, inside)
	m.entry.process.Await(t, func() error {
		for _, line := range lines(m.entry.process.Logged()) {
			if strings.Contains(line, "cannot import vault") {
				refusal = errors.New(line)
				return nil
			}
		}
		var missing error
		for _, n := range m.nodes {
			missing = errors.Join(missing, n.hasValue(s.vault, "plain", "first value"))
		}
		return missing
	})
	if refusal != nil {
		move(inside, outside)
		m.awaitReady(t, m.entry)
		return refusal
	}
	m.awaitReady(t, m.entry)
	s.at(m.entry).run("get plain --vkey @vkey")
	return nil
}
