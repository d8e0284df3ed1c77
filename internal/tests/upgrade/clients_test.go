package upgrade_test

import (
	"testing"

	"graven/internal/format/formatgate"
	"graven/internal/testkit/tally"
)

// everydayWork uses each kind of call that the Go client verifies.
const everydayWork = `
	put plain one --vkey @vkey
	put plain two --reason correction
	put 'odd//key' large
	get plain prints='second value'
	get 'odd//key' prints='large value 0'
	history plain
	list prints=plain
	find one prints=plain
	log -n 3
	prove plain --out proof
	verify proof --vkey @vkey
	retention set people --keep 1s --encrypt
	retention set drafts --prune-after 1d
	put secret large --class people --data-subject ann
	get secret prints='large value 0'
	retention show secret
	hold place case --prefix plain --reason inquiry
	grant reader --role read
	events add app persons
	events add app short-offset
	events search app --where user=bob prints=bob
	events set app --zone UTC
	events add app zoneless
	events search app --text ready prints=GMT+8
	sql 'CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)'
	sql 'TRUNCATE t; INSERT INTO t VALUES (77)'
	sql 'SELECT id FROM t' prints=77
	export package --hold case --audit-package exit=7 prints='upgrade it to 0.6.0 or later'
	key rotate
	get plain prints='second value'
	check`

// servedBy starts a server of a release on a new store, and returns a shell whose commands go to it.
func servedBy(t *testing.T, r formatgate.Release) shell {
	s, n := newShell(t, "main").as(r), newNode(t, "store")
	s.run("init >vkey")
	n.start(s)
	n.process.Await(t, n.ready)
	return s.at(n)
}

func TestCommandsAndServersOfSupportedReleasesWorkTogether(t *testing.T) {
	tally.FromCI(t)
	for _, c := range []struct{ command, server formatgate.Release }{{formatgate.Floor, current}, {current, formatgate.Floor}} {
		t.Run(string("the command of "+c.command+" with a server of "+c.server), func(t *testing.T) {
			t.Parallel()
			servedBy(t, c.server).as(c.command).run(everydayWork)
		})
	}
}

func TestCommandsAndServersBelowTheFloorAreNamed(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	const advice = "prints='upgrade it to 0.5.0 or later'"
	s := servedBy(t, current)
	s.as("0.4.0").run("put k one --vkey @vkey exit=7 " + advice)
	s.run("get k --vkey @vkey exit=3")
	old := servedBy(t, "0.4.0")
	old.as(current).run("put k one --vkey @vkey exit=7 " + advice)
	old.run("get k --vkey @vkey exit=3")
}

// A server of the floor names the other vaults that have a person only in the text of a warning.
func TestErasureThroughAServerOfTheFloorNeedsAVault(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s, n := newShell(t, "main").as(formatgate.Floor), newNode(t, "store")
	s.run(`init >vkey
		vault create other
		retention set people --encrypt
		put k one --class people --data-subject ann
		retention set people --encrypt --vault other
		put k one --class people --data-subject ann --vault other`)
	n.start(s)
	n.process.Await(t, n.ready)
	s.at(n).as(current).run(`shred --data-subject ann --vkey @vkey exit=4 prints=--all-vaults
		get k
		shred --data-subject ann --vault main
		get k exit=3`)
}
