package cluster

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"

	"graven"
	"graven/record/retention"
)

// A disposal frees its blocks on a follower and on a node that was down, and a rebuilt replica gets only the stubs.
func TestDisposalOnEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 81, oneShard, "", "", "")
		l.encrypting("1y")
		leader := l.leader()
		follower, away := l.others(leader)[0], l.others(leader)[1]
		const size = 300_000
		l.secret(follower, "small", strings.Repeat("s", size/2), "someone")
		l.secret(follower, "large", strings.Repeat("l", size), "someone")
		l.put(l.node(0), "main", "plain", "v")
		l.shows(away, "plain", "v")
		l.stop(away)
		l.secret(follower, "missed", strings.Repeat("m", size), "someone") // its block is gone before that node asks for it
		l.skip(400 * day)
		var freed uint64
		for _, m := range []*machine{follower, leader} { // only the leader can seal the block of the small value
			report, err := l.replica(m).Retention().Dispose(t.Context(), retention.DisposeRequest{Change: officer})
			l.must(err)
			freed += uint64(report.Freed)
		}
		if freed < 2*size+size/3 {
			t.Errorf("%d bytes were freed", freed)
		}
		l.start(away)
		l.rebuild(follower)
		for _, m := range l.machines {
			l.with(m, "freeing the blocks", func(context.Context, *graven.Vault) error {
				for _, content := range allFiles(m.disk, "vaults/main/blocks") {
					if len(strings.Trim(content, "\x00")) > size/3 {
						return errNotHere
					}
				}
				return nil
			})
		}
		l.equal()
	})
}
